package config

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/tools/dev/testenv"
)

func TestSinkConfig(t *testing.T) {
	for name, c := range map[string]struct{ sink, want string }{
		"relp":                        {"name: siem, kind: relp, address: 'logs.example.org:2514'", ""},
		"syslog without TLS":          {"name: siem, kind: syslog, address: 'logs.example.org:514', unencrypted: true, format: ecs", ""},
		"https":                       {"name: siem, kind: https, url: 'https://logs.example.org/in', token_file: /t, token_scheme: Splunk", ""},
		"an unknown body":             {"name: siem, kind: https, url: 'https://logs.example.org/in', body: xml", `sinks[0].body: "xml"`},
		"elasticsearch":               {"name: siem, kind: https, url: 'https://logs.example.org/_bulk', body: elasticsearch, format: ecs", ""},
		"elasticsearch as native":     {"name: siem, kind: https, url: 'https://logs.example.org/_bulk', body: elasticsearch", "sinks[0].format: must be ecs or ocsf"},
		"loki tenant":                 {"name: siem, kind: https, url: 'https://logs.example.org/in', body: loki, org_id: team-1", ""},
		"two loki tenants":            {"name: siem, kind: https, url: 'https://logs.example.org/in', body: loki, org_id: a|b", `sinks[0].org_id: "a|b" is not`},
		"org_id without loki":         {"name: siem, kind: https, url: 'https://logs.example.org/in', org_id: a", "sinks[0].org_id: applies only"},
		"http on this machine":        {"name: siem, kind: https, url: 'http://127.0.0.1:9428/in'", ""},
		"file":                        {"name: agent, kind: file, path: /var/log/cryptoserve/audit.ndjson", ""},
		"no name":                     {"kind: file, path: /l", `sinks[0].name: "" must be`},
		"a name with a path":          {"name: ../x, kind: file, path: /l", `sinks[0].name: "../x" must be`},
		"unknown kind":                {"name: siem, kind: gelf, address: 'logs:1'", `sinks[0].kind: "gelf"`},
		"unknown format":              {"name: siem, kind: file, path: /l, format: cef", `sinks[0].format: "cef"`},
		"no port":                     {"name: siem, kind: relp, address: logs.example.org", `sinks[0].address: "logs.example.org" is not host:port`},
		"a setting of another kind":   {"name: siem, kind: relp, address: 'logs:1', token_file: /t", "sinks[0].token_file: does not apply to a sink of kind relp"},
		"http on another machine":     {"name: siem, kind: https, url: 'http://logs.example.org/in'", "sinks[0].url: must start with https://"},
		"a password in the URL":       {"name: siem, kind: https, url: 'https://me:pa55@logs.example.org/in'", "sinks[0].url: must not contain credentials"},
		"no URL":                      {"name: siem, kind: https, address: 'logs:1'", "sinks[0].url: must have the form"},
		"a file of the node":          {"name: agent, kind: file, path: /d/audit/audit-1.log", "sinks[0].path: is inside /d"},
		"a certificate without a key": {"name: siem, kind: relp, address: 'logs:1', certificate_file: /c", "sinks[0].certificate_file: must be set together with key_file"},
		"TLS and no TLS":              {"name: siem, kind: relp, address: 'logs:1', unencrypted: true, ca_file: /c", "sinks[0].unencrypted: conflicts"},
		"a relative file":             {"name: siem, kind: relp, address: 'logs:1', ca_file: ca.pem", `sinks[0].ca_file: "ca.pem" is not an absolute path`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := load(t, "version: 1\ndata_dir: /d\nhsm: {pin_file: /p}\naudit:\n  sinks: [{"+c.sink+"}]\n")
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("got %v, want %q", err, c.want)
			}
			if err != nil && strings.Contains(err.Error(), "pa55") {
				t.Errorf("the error repeats the password: %v", err)
			}
		})
	}
	if _, err := load(t, "version: 1\nhsm: {pin_file: /p}\naudit:\n  sinks: [{name: a, kind: file, path: /l}, {name: a, kind: file, path: /m}]\n"); err == nil ||
		!strings.Contains(err.Error(), `sinks[1].name: duplicate name "a"`) {
		t.Errorf("got %v, want sinks[1].name rejected as a duplicate", err)
	}
}

// TestSinkExamples checks that the sinks in the manual are valid, and that the Loki example sends its tenant.
func TestSinkExamples(t *testing.T) {
	testenv.Convention(t)
	page, err := os.ReadFile("../docs/operate/audit-forwarding.md")
	if err != nil {
		t.Fatal(err)
	}
	tenants := 0
	for _, example := range regexp.MustCompile(`(?m)^ +- name: .*\n(?: +\w+: .*\n)+`).FindAllString(string(page), -1) {
		c, err := load(t, "version: 1\ndata_dir: /d\nhsm: {pin_file: /p}\naudit:\n  sinks:\n"+example)
		if err != nil {
			t.Fatalf("%s: %v", example, err)
		}
		if to, ok := c.Audit.Sinks[0].Target(algs.Disabled).(*sink.HTTPS); ok && to.OrgID != "" {
			tenants++
		}
	}
	if tenants != 1 {
		t.Errorf("%d examples send a Loki tenant", tenants)
	}
}

// TestSinkFiles checks that the configuration check reads the files that an audit sink refers to.
func TestSinkFiles(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string, mode os.FileMode) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	token, open := file("token", "c3d4\n", 0o600), file("open", "c3d4\n", 0o644)
	for _, c := range []struct {
		sink SinkConfig
		want string
	}{
		{SinkConfig{TokenFile: token, HMACKeyFile: token}, ""},
		{SinkConfig{TokenFile: open}, "chmod 600"},
		{SinkConfig{HMACKeyFile: dir + "/none"}, "the HMAC key file cannot be read"},
		{SinkConfig{CAFile: token}, "no PEM certificate"},
		{SinkConfig{CertificateFile: token, KeyFile: token}, "no PEM certificate"},
	} {
		problems := sinkFileProblems([]SinkConfig{c.sink})
		if (len(problems) == 0) != (c.want == "") || len(problems) > 0 && !strings.Contains(problems[0].Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.sink, problems, c.want)
		}
	}
}
