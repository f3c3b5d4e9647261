package appliance

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/crypto/selftest"
)

// TestSelfTestComesFirst: an algorithm that computes wrongly ends the start before the token, or anything in the directory but its
// lock, is touched.
func TestSelfTestComesFirst(t *testing.T) {
	wrong := errors.New("AES-256-GCM: the answer differs")
	runKnownAnswerTests = func() error { return wrong }
	defer func() { runKnownAnswerTests = selftest.Run }()
	dir := filepath.Join(t.TempDir(), "node")
	cfg := Default()
	cfg.DataDir, cfg.HSM.PINFile = dir, filepath.Join(dir, "none")
	starts := map[string]func() error{
		"dev": func() error {
			return Dev(t.Context(), DevConfig{Dir: dir, Listen: "127.0.0.1:0"}, io.Discard, slog.New(slog.DiscardHandler))
		},
		"serve": func() error { return Serve(t.Context(), cfg, io.Discard, slog.New(slog.DiscardHandler)) },
	}
	for name, start := range starts {
		if err := start(); !errors.Is(err, wrong) || !strings.Contains(err.Error(), "must not serve") {
			t.Errorf("%s: %v", name, err)
		}
		left, err := os.ReadDir(dir)
		if err != nil || len(left) > 1 {
			t.Errorf("%s left %v, %v", name, left, err)
		}
	}
}

// TestStartRemovesUnfinishedMarker: a power cut came after the node was made and before the mark of its first run was removed. With that mark, a node that
// loses its identity some day would count as one that never was.
func TestStartRemovesUnfinishedMarker(t *testing.T) {
	cfg, err := DevConfig{Dir: t.TempDir(), Listen: "127.0.0.1:0"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	id := datadir.NewIdentity()
	if err := errors.Join(cfg.Dir().WriteUnfinished(id), cfg.Dir().WriteIdentity(id)); err != nil {
		t.Fatal(err)
	}
	n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler)}
	if err := errors.Join(n.prepare(), n.Close()); err != nil {
		t.Fatal(err)
	}
	if there, err := host.Exists(cfg.Dir().Path(datadir.UnfinishedFile)); there || err != nil {
		t.Errorf("%s is there: %v, %v", datadir.UnfinishedFile, there, err)
	}
}
