package systemtest

import (
	"crypto/tls"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/tools/dev/testenv"
)

// TestReload checks that a configuration reload is applied completely or not at all.
func TestReload(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir := filepath.Join(t.TempDir(), "D")
	dev(t, dir).stop()
	config := filepath.Join(dir, "config.yaml")
	d := start(t, dir, "serve", "--config", config)
	reload := func() {
		t.Helper()
		if err := d.cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	taken := func() bool {
		s := requestOK[wire.State](d.as(""), http.MethodGet, "/health/state", nil)
		return !slices.ContainsFunc(s.Reasons, func(r wire.Reason) bool { return r.Code == "configuration-not-taken" })
	}
	names := func() []string {
		conn, err := tls.Dial("tcp", strings.TrimPrefix(d.url, "https://"), d.transport().TLSClientConfig)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].DNSNames
	}
	edit(t, config, "names: []", "names: [localhost, 127.0.0.1, other.example.com]")
	reload()
	waitFor(t, "a certificate for the new name", func() bool { return slices.Contains(names(), "other.example.com") })

	for _, wrong := range []struct{ from, to, says string }{
		{"level: info", "level: loud", "log.level"},
		{"other.example.com]", "other.example.com, more.example.com]\nlimits: {connections: 9}", "limits"},
		{"shutdown_timeout: 30s", "shutdown_timeout: 31s", "require a restart: shutdown_timeout"},
	} {
		edit(t, config, wrong.from, wrong.to)
		reload()
		waitFor(t, "the refusal of "+wrong.to, func() bool { return !taken() && strings.Contains(d.stderr.String(), wrong.says) })
		if slices.Contains(names(), "more.example.com") {
			t.Error("half of the configuration was taken")
		}
		edit(t, config, wrong.to, wrong.from)
		reload()
		waitFor(t, "the good configuration", taken)
	}
	d.stop()
}
