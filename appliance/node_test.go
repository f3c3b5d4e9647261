package appliance

import (
	"log/slog"
	"path/filepath"
	"testing"

	"cryptoserve/appliance/config"
)

// newDevNode returns a newly provisioned development node in a temporary directory.
func newDevNode(t *testing.T, change ...func(*config.Config)) *node {
	t.Helper()
	cfg, err := DevConfig{Dir: filepath.Join(t.TempDir(), "D"), Listen: "127.0.0.1:0"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range change {
		c(&cfg)
	}
	n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := n.lock(); err != nil {
		t.Fatal(err)
	}
	if err := n.provisionDev(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}
