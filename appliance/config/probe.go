package config

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"cryptoserve/api/server/signin"
	"cryptoserve/api/server/signin/ldap"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/clustersettings"
	redaction "cryptoserve/engine/redact"
	"cryptoserve/engine/sensitive"
)

// probe uses a setting with the code that a running node uses. It sends no audit record and no backup.
type probe struct {
	key   string // with the entry's index, such as audit.sinks[0]
	part  string // with its name, such as audit.sinks[siem]
	check func(context.Context) error
}

// probeSlots limits the probes in this process, including those that hang after their caller has stopped waiting.
var probeSlots = make(chan struct{}, 16)

var errUnverified = errors.New("the server responds, but only real use will show whether it accepts the credentials")

// ProbeParts uses the given parts of the cluster settings. It has no result for a part that the node overrides.
func (c *Config) ProbeParts(ctx context.Context, parts []string) []clustersettings.Probe {
	return runProbes(ctx, slices.DeleteFunc(c.probes(), func(p probe) bool {
		return !slices.Contains(parts, p.part) || !c.fromCluster(p.key)
	}))
}

// ProbeServers uses every setting that names a server, except for the backup targets.
func (c *Config) ProbeServers(ctx context.Context) []clustersettings.Probe {
	return runProbes(ctx, slices.DeleteFunc(c.probes(), func(p probe) bool {
		return p.key == clustersettings.KeyArchive || strings.HasPrefix(p.key, keyTargets)
	}))
}

func (c *Config) probes() (list []probe) {
	add := func(key string, index int, name string, check func(context.Context) error) {
		list = append(list, probe{fmt.Sprintf("%s[%d]", key, index), clustersettings.Part(key, name), check})
	}
	for i, p := range c.SignIn.Providers {
		for _, url := range p.URLs { // one by one, because failover would hide a broken server
			add("sign_in.providers", i, p.Name, func(ctx context.Context) error { return p.probeDirectory(ctx, url) })
		}
		if !p.isDirectory() {
			one := SignInConfig{BaseURL: c.SignIn.BaseURL, Providers: []ProviderConfig{p}}
			add("sign_in.providers", i, p.Name, one.probe)
		}
	}
	for i, d := range c.WorkloadIdentity.Discovery {
		add("workload_identity.discovery", i, d.Issuer, d.probe)
	}
	for i, s := range c.Audit.Sinks {
		add(keySinks, i, s.Name, func(ctx context.Context) error { return verdict(sink.Probe(ctx, s.Target(c.FIPS.CheckedMode()))) })
	}
	for i, w := range c.Audit.Witnesses {
		add("audit.witnesses", i, w.URL, w.probe)
	}
	if c.InDrill() { // its targets are read-only
		return list
	}
	for i, t := range c.Backup.Targets {
		write := func(ctx context.Context) error { return t.probe(ctx, c.DataDir) }
		add(keyTargets, i, t.Name, write)
		if t.Name == c.Audit.Archive {
			list = append(list, probe{clustersettings.KeyArchive, clustersettings.KeyArchive, write})
		}
	}
	return list
}

func runProbes(ctx context.Context, list []probe) []clustersettings.Probe {
	ctx, cancel := context.WithTimeout(ctx, clustersettings.ProbeTimeout)
	defer cancel()
	results := make([]clustersettings.Probe, len(list))
	var running sync.WaitGroup
	for i, p := range list {
		running.Go(func() {
			result, detail := p.run(ctx)
			results[i] = clustersettings.Probe{Part: p.part, Result: result, Detail: detail}
		})
	}
	running.Wait()
	return results
}

func (p probe) run(ctx context.Context) (result clustersettings.ProbeResult, detail string) {
	slots := probeSlots
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return clustersettings.NotChecked, "too many checks are in progress; retry"
	}
	done := make(chan error, 1)
	go func() {
		defer func() { <-slots }()
		done <- p.check(ctx)
	}()
	select {
	case <-ctx.Done():
		return clustersettings.Failed, fmt.Sprintf("no response within %v", clustersettings.ProbeTimeout)
	case err := <-done:
		if err == nil {
			return clustersettings.Passed, ""
		} else if errors.Is(err, errUnverified) {
			return clustersettings.NotChecked, err.Error()
		}
		cause := strings.Join(strings.Fields(redaction.Text(err.Error())), " ") // it may quote the server
		return clustersettings.Failed, fmt.Sprintf("%.500s", cause)
	}
}

func verdict(verified bool, err error) error {
	if err == nil && !verified {
		return errUnverified
	}
	return err
}

func (p *ProviderConfig) probeDirectory(ctx context.Context, url string) error {
	one := p.ldapConfig()
	one.URLs = []string{url}
	directory, err := ldap.New(one)
	if err != nil {
		return err
	}
	if _, err := directory.Lookup(ctx, nil); err != nil {
		return err
	}
	if problems := directory.Problems(); len(problems) > 0 {
		return fmt.Errorf("%s: %s", url, strings.Join(problems, "; "))
	}
	return nil
}

// probe tests the first provider.
func (c *SignInConfig) probe(ctx context.Context) error {
	providers, err := c.Open(sensitive.New(make([]byte, signin.KeyBytes)), algs.Disabled) // the probe logs no user in
	if err != nil {
		return err
	}
	return verdict(providers.Probe(ctx, c.Providers[0].Name))
}

func (d *DiscoveryConfig) probe(ctx context.Context) error {
	_, err := d.fetch(ctx)
	return err
}

// probe sends an empty request, which a witness rejects as malformed.
func (c *WitnessConfig) probe(ctx context.Context) error {
	status, _, err := c.Open().Post(ctx, nil)
	if err == nil && status != http.StatusBadRequest {
		return fmt.Errorf("the server returned status %d, unlike a witness; check the URL", status)
	}
	return err
}

func (t *BackupTargetConfig) probe(ctx context.Context, dataDir string) error {
	one := BackupConfig{Targets: []BackupTargetConfig{*t}}
	targets, err := one.Open(dataDir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return ProbeTarget(ctx, targets[0].Storage)
}

// ProbeTarget writes and deletes a test file.
func ProbeTarget(ctx context.Context, target backupfile.Target) error {
	var random [8]byte
	rand.Read(random[:])
	file := backupfile.FileName(backupfile.NewID(time.Unix(0, 0), random)) // dated 1970, so it is never the latest
	if err := target.Put(ctx, file, strings.NewReader("write test of a backup target\n")); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), clustersettings.ProbeTimeout)
	defer cancel()
	return target.Delete(ctx, file)
}
