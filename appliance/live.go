package appliance

import (
	"fmt"
	"sync"
	"sync/atomic"

	"cryptoserve/appliance/internal/host"
)

// liveConfig is the configuration in effect on a running node.
type liveConfig struct {
	mu      sync.Mutex             // held from prepareConfig until its commit or abort
	current atomic.Pointer[Config] // nil until the first commit
}

// component is a part of a node that applies settings without a restart.
type component struct {
	keys []string // the settings and sections that it applies, from config.LiveKeys
	// prepare does everything that can fail, and changes nothing that a client can observe. Its errors start with the
	// key. The caller then calls either commit or abort; each is nil if it has nothing to do.
	prepare func(next *Config) (commit, abort func(), err error)
}

// components returns the node's components in the order in which they commit.
func (n *node) components() []component {
	return []component{
		{[]string{"log"}, n.prepareLog},
		{
			[]string{
				"names", "tls.certificate_file", "tls.key_file", "tls.password_file", "tls.subject",
				"tls.default_certificate", "service_name",
			},
			n.prepareCertificates,
		},
		{[]string{"proxies", "proxy_protocol"}, n.prepareProxies},
		{[]string{"audit.searchable", "audit.keep"}, n.prepareRetention},
	}
}

// config returns the configuration in effect, which the caller must not modify. It differs from n.cfg, the
// configuration that the node started with, only in config.LiveKeys.
func (n *node) config() *Config {
	if c := n.live.current.Load(); c != nil {
		return c
	}
	return &n.cfg
}

// prepareConfig prepares a serving node for the settings in a validated configuration, and ignores those that require a
// restart. Its errors start with the key. Unless it fails, the caller must call either commit or abort, and other calls
// wait until then. Neither can fail, and abort leaves the node unchanged.
func (n *node) prepareConfig(next *Config) (commit, abort func(), err error) {
	n.live.mu.Lock()
	next = n.cfg.Reloaded(next)
	var commits, aborts []func()
	finish := func(steps []func()) {
		defer n.live.mu.Unlock()
		for _, step := range steps {
			if step != nil {
				step()
			}
		}
	}
	for _, c := range n.components() {
		commit, abort, err := c.prepare(next)
		if err != nil {
			finish(aborts)
			return nil, nil, err
		}
		commits, aborts = append(commits, commit), append(aborts, abort)
	}
	commits = append(commits, func() { n.live.current.Store(next) })
	return func() { finish(commits) }, func() { finish(aborts) }, nil
}

func (n *node) prepareLog(next *Config) (commit, abort func(), err error) {
	return func() { host.SetLogLevel(n.log, next.Log.Level) }, nil, nil
}

func (n *node) prepareCertificates(next *Config) (commit, abort func(), err error) {
	commit, err = n.pki.PrepareServer(next.ServerConfig())
	return commit, nil, err
}

func (n *node) prepareRetention(next *Config) (commit, abort func(), err error) {
	if commit, err = n.retention.Prepare(&next.Audit); err != nil {
		return nil, nil, fmt.Errorf("audit.keep: %w", err)
	}
	return commit, nil, nil
}
