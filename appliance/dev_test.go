package appliance

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/tools/dev/testenv"
)

// TestDevConfigOfALaterStart checks that a restart uses the configuration file written during initial setup, and that
// command-line flags override it.
func TestDevConfigOfALaterStart(t *testing.T) {
	dir := t.TempDir()
	first, err := DevConfig{Dir: dir, Listen: "127.0.0.1:1"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, datadir.ConfigFile)
	first.HSM.Sessions = 3
	first.Audit.Durability = "relaxed"
	if err := first.Write(path); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	restart := func(d DevConfig) (config.Config, error) {
		t.Helper()
		fresh, err := d.initialConfig()
		if err != nil {
			t.Fatal(err)
		}
		return d.load(fresh)
	}
	c, err := restart(DevConfig{Dir: dir, Listen: "127.0.0.1:2"})
	if err != nil || c.HSM.Sessions != 3 || c.Listen != "127.0.0.1:2" || c.Audit.Durability != "relaxed" {
		t.Errorf("loaded %+v, %v", c, err)
	}
	c, err = restart(DevConfig{Dir: dir, Listen: "127.0.0.1:2", Audit: "strict"})
	if err != nil || c.Audit.Durability != "strict" {
		t.Errorf("with a durability: loaded %+v, %v", c, err)
	}
	if c.Vault.Enabled {
		t.Error("the Vault-compatible API is enabled by default")
	}
	c, err = restart(DevConfig{Dir: dir, Listen: "127.0.0.1:2", Vault: true})
	if err != nil || !c.Vault.Enabled || !reflect.DeepEqual(c.Vault.Mounts(), []string{"transit"}) {
		t.Errorf("with --vault: loaded %+v, %v", c.Vault, err)
	}
	if now, err := os.ReadFile(path); err != nil || string(now) != string(written) {
		t.Errorf("the file became %q, %v", now, err)
	}

	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	if _, err := restart(DevConfig{Dir: link, Listen: "127.0.0.1:2"}); err != nil {
		t.Errorf("the same directory by another name: %v", err)
	}

	other := t.TempDir()
	if err := first.Write(filepath.Join(other, datadir.ConfigFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := restart(DevConfig{Dir: other, Listen: "127.0.0.1:2"}); err == nil || !strings.Contains(err.Error(), "another directory") || !strings.Contains(err.Error(), dir) {
		t.Errorf("the config of another directory: %v", err)
	}

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if c, err = restart(DevConfig{Dir: dir, Listen: "127.0.0.1:2"}); err != nil || c.HSM.Sessions != 0 || c.Audit.Keep != 0 {
		t.Errorf("without the file: loaded %+v, %v", c, err)
	}
	if _, err := config.Load(path); err != nil {
		t.Errorf("the file was not written anew: %v", err)
	}
}

// TestDevConfigOfAFile checks that initial setup takes the listen address from the given configuration file unless a
// flag overrides it.
func TestDevConfigOfAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "own.yaml")
	if err := os.WriteFile(file, []byte("version: 1\nlisten: 127.0.0.1:3\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{"": "127.0.0.1:3", "127.0.0.1:4": "127.0.0.1:4"} {
		if c, err := (DevConfig{Dir: t.TempDir(), Config: file, Listen: given}).initialConfig(); err != nil || c.Listen != want {
			t.Errorf("with %q it listens on %q, %v", given, c.Listen, err)
		}
	}
}

func TestWrittenConfigLoads(t *testing.T) {
	c, err := DevConfig{Dir: t.TempDir(), Listen: "127.0.0.1:1", Audit: "relaxed"}.initialConfig()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "config.yaml")
	if err := c.Write(path); err != nil {
		t.Fatal(err)
	}
	back, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if *back.HSM.Grace != *c.HSM.Grace {
		t.Errorf("grace %v became %v", *c.HSM.Grace, *back.HSM.Grace)
	}
	back.HSM.Grace = c.HSM.Grace
	back.Names = c.Names
	if a, b := back, c; a.DataDir != b.DataDir || !reflect.DeepEqual(a.HSM, b.HSM) || !reflect.DeepEqual(a.Audit, b.Audit) || a.ShutdownTimeout != b.ShutdownTimeout {
		t.Errorf("%+v became %+v", c, back)
	}
}

// TestOnlyNewNodesRemoveAuditRecords checks that new nodes get a default audit retention period, while an existing
// configuration file without one keeps audit records indefinitely.
func TestOnlyNewNodesRemoveAuditRecords(t *testing.T) {
	fresh, err := DevConfig{Dir: t.TempDir(), Listen: "127.0.0.1:1"}.initialConfig()
	if err != nil || fresh.Audit.Searchable != 24*time.Hour || fresh.Audit.Keep != 400*24*time.Hour {
		t.Errorf("a new node has %+v, %v", fresh.Audit, err)
	}
	path := filepath.Join(t.TempDir(), "config.yaml")
	writeTestFile(t, path, "version: 1\ndata_dir: /d\nhsm:\n  pin_file: /p\naudit:\n  durability: strict\n  segment_bytes: 16777216\n")
	old, err := config.Load(path)
	if err != nil || old.Audit.Searchable != 0 || old.Audit.Keep != 0 {
		t.Errorf("a node of before has %+v, %v", old.Audit, err)
	}
}

func TestDevHonorsRetention(t *testing.T) {
	for value, want := range map[string]time.Duration{"0s": 0, "13m": 13 * time.Minute} {
		path := filepath.Join(t.TempDir(), "config.yaml")
		writeTestFile(t, path, "version: 1\ndata_dir: "+t.TempDir()+"\naudit: {keep: "+value+"}\n")
		if dev, err := (DevConfig{Dir: t.TempDir(), Config: path}).initialConfig(); dev.Audit.Keep != want {
			t.Errorf("keep: %s: a development node has %+v, %v", value, dev.Audit, err)
		}
	}
}

// TestFirstRunAdoptsAToken checks that initial setup adopts an existing PKCS#11 token only on request, reuses its keys,
// and preserves the token after an interrupted attempt.
func TestFirstRunAdoptsAToken(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := func(dir string, adopt bool) (*node, error) {
		t.Helper()
		cfg, err := DevConfig{Dir: dir, Listen: "127.0.0.1:0"}.initialConfig()
		if err != nil {
			t.Fatal(err)
		}
		n := &node{cfg: cfg, log: slog.New(slog.DiscardHandler), adoptHSM: adopt}
		if err := n.lock(); err != nil {
			t.Fatal(err)
		}
		return n, n.provisionDev(t.Context())
	}
	refused := func(dir string, adopt bool, text string) {
		t.Helper()
		n, err := first(dir, adopt)
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	}
	refused(t.TempDir(), true, "token to adopt")

	before, err := first(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	if err := before.Close(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, name := range []string{"token", "token.pin", "token.so-pin"} {
		if err := os.Rename(before.cfg.Dir().Path(name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	refused(dir, false, "node.json does not")
	if _, err := os.Stat(filepath.Join(dir, datadir.UnfinishedFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a refused first run left its mark: %v", err)
	}

	// Simulate an interrupted setup that left a partially created cluster.
	cut := datadir.NewIdentity()
	cut.TokenAdopted = true
	if err := errors.Join(datadir.Dir(dir).WriteUnfinished(cut), os.Mkdir(filepath.Join(dir, "raft"), 0o700)); err != nil {
		t.Fatal(err)
	}
	n, err := first(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	if n.identity.MasterKCV != before.identity.MasterKCV || n.identity.ClusterID == before.identity.ClusterID {
		t.Errorf("got %+v, want a new cluster with the keys of %+v", n.identity, before.identity)
	}
	if err := n.Close(); err != nil {
		t.Error(err)
	}

	// A token cannot be adopted after an interrupted setup created its own, because restarting setup would delete it.
	dir = t.TempDir()
	if err := datadir.Dir(dir).WriteUnfinished(datadir.NewIdentity()); err != nil {
		t.Fatal(err)
	}
	refused(dir, true, "created its own PKCS#11 token")
}
