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

func TestProvisionedNodeStartsWithAFormerlyValidFile(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	if err := dir.WriteIdentity(&datadir.Identity{Format: datadir.IdentityFormat, NodeID: "node_1", ClusterID: "cluster_1"}); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"hsm: {pin_file: /p, sessions: 8.000}":                           "line 3: hsm.sessions: 8.000 is ambiguous",
		"hsm: {pin_file: /p, sessions: 8}\n---\n---\nhsm: {sessions: 9}": "line 6: unexpected second YAML document",
		"hsm: {pin_file: /p,#c\n  sessions: 8}":                          "line 3: invalid YAML",
		`hsm: {pin_file:"/p", sessions: 8}`:                              "unknown field",
	} {
		c, err := Load(writeConfig(t, "version: 1\ndata_dir: "+string(dir)+"\n"+text))
		if err != nil || c.HSM.Sessions != 8 {
			t.Fatalf("%q: %d sessions, %v", text, c.HSM.Sessions, err)
		}
		_, unprovisioned := Load(writeConfig(t, "version: 1\ndata_dir: "+t.TempDir()+"\n"+text))
		for _, got := range []any{c.StartupProblems(), c.Check(), c.CheckReload(new(Default())), unprovisioned} {
			if !strings.Contains(fmt.Sprint(got), want) {
				t.Errorf("%q: got %v, want %q", text, got, want)
			}
		}
	}
}

func TestFormerOctalNumberHasAWarning(t *testing.T) {
	if got := fmt.Sprint(parse(t, "hsm: {sessions: 010}\n").textWarnings()); !strings.Contains(got, "decimal number 10") {
		t.Errorf("warnings: %s", got)
	}
}

func TestFractionStartsButFailsTheCheck(t *testing.T) {
	for _, number := range []string{"8.5", `"8.5"`, "85e-1"} {
		c, err := Load(writeConfig(t, "version: 1\ndata_dir: "+t.TempDir()+"\nhsm: {pin_file: /p, sessions: "+number+"}"))
		if err != nil || c.HSM.Sessions != 8 {
			t.Fatalf("%s: %d sessions, %v", number, c.HSM.Sessions, err)
		}
		for _, got := range []any{c.StartupProblems(), c.Check()} {
			if !strings.Contains(fmt.Sprint(got), "line 3: hsm.sessions: must be a whole number") {
				t.Errorf("%s: got %v, want hsm.sessions on line 3 rejected as not a whole number", number, got)
			}
		}
	}
}

func TestFormerlyValidProfileStartsButFailsTheCheck(t *testing.T) {
	for text, starts := range map[string]bool{
		"key_wrap: 8\nsessions: 1.5": true, "key_wrap: 8.000": true, "key_wrap: 8\n---\nname: y": true,
		"key_wrap: 010": true, "key_wrap: 8\nkeyz: full": false, "key_wrap: 8\nkeys: half": false,
	} {
		path := filepath.Join(t.TempDir(), "profile.yaml")
		if err := os.WriteFile(path, []byte("name: x\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		c := parse(t, "hsm: {profile: "+path+"}\n")
		if p, err := c.HSM.loadProfile(); (err == nil) != starts || starts && p.KeyWrap != 8 {
			t.Errorf("profile %q: got %v, %v, want loaded with key_wrap 8: %t", text, p, err, starts)
		}
		logged := strings.Contains(fmt.Sprint(c.StartupProblems()), "hsm.profile")
		if err := c.Check(); logged != starts || !hasProblem(err, "hsm.profile") {
			t.Errorf("%q: logged %v, check: %v", text, logged, err)
		}
	}
}
