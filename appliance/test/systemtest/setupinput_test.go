package systemtest

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestInvalidSetupInput gives an invalid value for each setup answer in turn. Each error must name the answer and the
// fix and leave no state behind, so that the command then succeeds with valid answers.
func TestInvalidSetupInput(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	f := newFreshHost(t)
	d, lines := f.serve("unprovisioned")
	raw, err := os.ReadFile(f.answers)
	if err != nil {
		t.Fatal(err)
	}
	good := string(raw)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	open, pin, file := filepath.Join(f.dir, "open.pin"), filepath.Join(f.dir, "other.pin"), filepath.Join(f.dir, "file")
	for _, path := range []string{open, pin, file} {
		f.write(path, "1234\n")
	}
	if err := os.Chmod(open, 0o644); err != nil { // #nosec G302 -- to be refused
		t.Fatal(err)
	}
	cluster := good[strings.Index(good, "cluster: "):strings.Index(good, "  hsm:")]
	token := good[strings.Index(good, "hsm: "):strings.Index(good, "owners:")]
	for name, c := range map[string]struct {
		from, to string
		says     []string
	}{
		"another version":           {"version: 1", "version: 2", []string{"version", "2 is not supported"}},
		"no YAML":                   {"version: 1", "version: [", []string{"read setup file"}},
		"an unknown answer":         {"owners:", "onwers:", []string{"onwers"}},
		"no owner":                  {"[alice, bob]", "[]", []string{"owners", "at least one owner"}},
		"an owner twice":            {"[alice, bob]", "[alice, alice]", []string{"owners", "duplicate"}},
		"an owner with a line":      {"[alice, bob]", `["al\nice"]`, []string{"owners", "control characters"}},
		"no word on custodians":     {"custodians: none, I accept the loss", "custodians: nobody", []string{"custodians", "I accept the loss"}},
		"an unknown setting":        {"cluster:", "clutser:", []string{"clutser"}},
		"a setting of another type": {"name: node-1", "name: [1]", []string{"config"}},
		"another data directory":    {"config:", "config:\n  data_dir: /elsewhere", []string{"data_dir", "only be set in the configuration file"}},
		"another address":           {"config:", "config:\n  listen: 127.0.0.1:1", []string{"listen", "different value", f.config}},
		"no host and port":          {cluster, "cluster: {listen: here}\n", []string{"config.cluster.listen", "host:port"}},
		"no way to reach it":        {cluster, "cluster: {listen: \"0.0.0.0:1\"}\n", []string{"config.cluster.advertise", "wildcard address"}},
		"a port that is taken":      {cluster, "cluster: {listen: \"" + taken.Addr().String() + "\"}\n", []string{"config.cluster.listen", "in use"}},
		"a FIPS mode":               {"config:", "config:\n  fips: {mode: certainly}", []string{"config.fips.mode", "certainly"}},
		"no token":                  {token, "hsm: {token_label: nowhere, pin_file: " + pin + "}\n", []string{"config.hsm", "nowhere"}},
		"no module":                 {token, "hsm: {module: /nowhere.so, pin_file: " + pin + "}\n", []string{"config.hsm", "/nowhere.so"}},
		"no PIN":                    {token, "hsm: {pin_file: /nowhere.pin}\n", []string{"config.hsm", "/nowhere.pin"}},
		"an open PIN file":          {token, "hsm: {pin_file: " + open + "}\n", []string{"config.hsm", "chmod 600"}},
		"a token in a file":         {token, "hsm: {softhsm_dir: " + file + "}\n", []string{"config.hsm.softhsm_dir", file}},
		"a missing client secret": {"config:", "config:\n  sign_in: {base_url: 'https://localhost', providers: [{name: a, preset: google, " +
			"client_id: c, client_secret_file: /nowhere, tenant: default}]}", []string{"config.sign_in.providers[0]", "/nowhere"}},
		"a missing certificate":   {"config:", "config:\n  tls: {certificate_file: /nowhere}", []string{"config.tls.certificate_file"}},
		"a metrics port in use":   {"config:", "config:\n  metrics: {listen: \"" + taken.Addr().String() + "\"}", []string{"config.metrics.listen"}},
		"an audit log in a file":  {"config:", "config:\n  audit: {dir: " + file + "}", []string{"config.audit.dir"}},
		"minutes for months":      {"config:", "config:\n  audit: {keep: 13m}", []string{"config.audit.keep", "13 minutes"}},
		"a place without backups": {"config:", "config:\n  backup: {targets: [{name: a, directory: /nowhere}]}", []string{"config.backup.targets[0]", "/nowhere", "mount"}},
		"a backup into a file":    {"config:", "config:\n  backup: {targets: [{name: a, directory: " + file + "}]}", []string{"config.backup.targets[0]", "not a directory"}},
	} {
		if !strings.Contains(good, c.from) {
			t.Fatalf("%s: %q is not in the answers", name, c.from)
		}
		f.write(f.answers, strings.Replace(good, c.from, c.to, 1))
		out, code := f.run("", "init", "--file", f.answers, "--setup", d.dir+"/setup.json")
		if code == 0 {
			t.Fatalf("%s: was taken:\n%s", name, out)
		}
		for _, says := range c.says {
			if !strings.Contains(out, says) {
				t.Errorf("%s: does not say %q:\n%s", name, says, out)
			}
		}
	}
	f.write(f.answers, good)
	record := f.init()
	f.awaitState(d, lines, "ready")
	f.requireSignIn(&record, 0)
	d.stop()
}
