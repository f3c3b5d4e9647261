package config

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/sys/yamlfile"
)

// Each fragment with an @ gets a unique number, which must reach the settings.
func TestAnyFileIsUsedCompletelyOrRejectedWithALine(t *testing.T) {
	fragments := []string{
		"listen: host:@\n", "names:\n  - n@\n", "  - m@\n", "hsm:\n  sessions: 0@\n", "  token_label: >\n    t@\n",
		"hsm: {slot: '0@'}\n", "cluster: {name: c@}\n", `{"service_name": "s@"}` + "\n", "x-names: [n@]\n",
		"---\n", "---\n# empty\n---\n", "...\n", "\n",
	}
	r, accepted := rand.New(rand.NewPCG(1, 2)), 0
	for range 1000 {
		text, numbers := "version: 1\n", []string{}
		for i := range 1 + r.IntN(5) {
			fragment, number := fragments[r.IntN(len(fragments))], fmt.Sprint(7100+i)
			if text += strings.ReplaceAll(fragment, "@", number); strings.Contains(fragment, "@") {
				numbers = append(numbers, number)
			}
		}
		var c Config
		file, err := yamlfile.Parse([]byte(text))
		if err == nil {
			c, err = build("node.yaml", file, nil)
		}
		if err != nil {
			if !strings.Contains(err.Error(), "line ") {
				t.Fatalf("%q: the error has no line: %v", text, err)
			}
			continue
		}
		accepted++
		settings := fmt.Sprint(c.Settings())
		for _, number := range numbers {
			if !strings.Contains(settings, number) {
				t.Fatalf("%q: %s is missing", text, number)
			}
		}
	}
	if accepted < 100 {
		t.Errorf("only %d files are valid", accepted)
	}
}

func TestInexactNumbersAreAcceptedOnlyIfAlreadyStored(t *testing.T) {
	for _, settings := range []string{`{"hsm": {"sessions": "8.000"}}`, `{"hsm": {"sessions": 8.5}}`} {
		c := nodeWith(t, "", settings)
		if err := c.checkNewSettings([]byte(settings)); c.HSM.Sessions != 8 || !hasProblem(err, "hsm.sessions") {
			t.Errorf("%s: %d sessions if stored; error if new: %v", settings, c.HSM.Sessions, err)
		}
	}
	if _, err := Parse(writeConfig(t, "hsm: {sessions: 1.000}\n")); !strings.Contains(fmt.Sprint(err), "ambiguous") {
		t.Errorf("in the file: %v", err)
	}
}

func TestProvisionedNodeDoesNotStartWithAMalformedFile(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	if err := dir.WriteIdentity(&datadir.Identity{Format: datadir.IdentityFormat, NodeID: "node_1", ClusterID: "cluster_1"}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"hsm: {pin_file: /p, sessions: 8.000}":                           "line 3: hsm.sessions: 8.000 is ambiguous",
		"hsm: {pin_file: /p, sessions: 8}\n---\n---\nhsm: {sessions: 9}": "line 6: unexpected second YAML document",
		"hsm: {pin_file: /p,#c\n  sessions: 8}":                          "line 3: invalid YAML",
		`hsm: {pin_file:"/p", sessions: 8}`:                              "unknown field",
		"hsm: {pin_file: /p, sessions: 8.5}":                             "line 3: hsm.sessions: must be a whole number",
	} {
		_, err := Load(writeConfig(t, "version: 1\ndata_dir: "+string(dir)+"\n"+text))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestStoredSettingsMayContainAnyCharacter(t *testing.T) {
	const raw = "a\u0085\u00a0\u2028\ufffd\x7f"
	c := nodeWith(t, "", `{"hsm": {"token_label": "`+raw+`\ud83d\ude00\/"}}`)
	if want := raw + "\U0001F600/"; c.HSM.TokenLabel != want {
		t.Errorf("got the label %q, want %q", c.HSM.TokenLabel, want)
	}
}

func TestFormerOctalNumberHasAWarning(t *testing.T) {
	if got := fmt.Sprint(parse(t, "hsm: {sessions: 010}\n").textWarnings()); !strings.Contains(got, "decimal number 10") {
		t.Errorf("warnings: %s", got)
	}
}

func TestMalformedProfileIsRejected(t *testing.T) {
	for text, want := range map[string]string{
		"sessions: 1.5":        "line 2: sessions: must be a whole number",
		"key_wrap: 8.000":      "line 2: key_wrap: 8.000 is ambiguous",
		"---\nname: y":         "line 3: unexpected second YAML document",
		"key_wrap: 010":        "line 2: key_wrap: a leading zero",
		"hmac_key_gen: '0350'": "line 2: hmac_key_gen: a leading zero",
	} {
		path := filepath.Join(t.TempDir(), "profile.yaml")
		if err := os.WriteFile(path, []byte("name: x\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		c := parse(t, "hsm: {profile: "+path+"}\n")
		if _, err := c.HSM.loadProfile(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
		if err := c.Check(); !hasProblem(err, "hsm.profile") {
			t.Errorf("%q: the check returned %v, want a problem in hsm.profile", text, err)
		}
	}
}
