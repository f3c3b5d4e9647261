package vault_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"cryptoserve/api/server"
	"cryptoserve/api/server/vault"
	"cryptoserve/tools/dev/testenv"
)

const (
	recordingFile   = differentialDir + "vault.jsonl"
	differencesFile = differentialDir + "differences.yaml"
	differencesPage = "../../../appliance/docs/reference/vault-api.md"
)

var (
	vaultProgram = flag.String("vault", "", "record the responses of this Vault binary")
)

// difference is an entry of differencesFile, which describes the fields.
type difference struct {
	Difference, Reason string
	Excluded           bool
	Requests           map[string]string
}

func readDifferences(t *testing.T) (list []difference) {
	if err := yaml.Load(must(os.ReadFile(differencesFile)), &list, yaml.WithKnownFields()); err != nil {
		t.Fatal(err)
	}
	return list
}

func readRecording(t *testing.T) (all []observation) {
	for line := range bytes.Lines(must(os.ReadFile(recordingFile))) {
		var o observation
		if err := json.Unmarshal(line, &o); err != nil {
			t.Fatal(err)
		}
		all = append(all, o)
	}
	return all
}

func writeRecording(t *testing.T, all []observation) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	for _, o := range all {
		if err := encoder.Encode(o); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(recordingFile, text.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestDifferential checks that the appliance's responses differ from Vault's recorded ones exactly as listed.
func TestDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	if *vaultProgram != "" {
		writeRecording(t, vaultTarget(t, *vaultProgram).observe(t))
	}
	f := newFixture(t, func(c *server.Config) { c.Limits.KeyTimeout = time.Hour }) // RSA key generation takes unpredictable time
	recorded, observed := readRecording(t), applianceTarget(t, f).observe(t)
	if !slices.EqualFunc(recorded, observed, func(a, b observation) bool { return a.Checksum == b.Checksum }) {
		t.Fatal("the requests have changed; run 'make test-clients-vault' to record Vault's responses")
	}
	differences, listed := readDifferences(t), map[string]string{}
	for _, d := range differences {
		for request, text := range d.Requests {
			if text == "" || listed[request] != "" {
				t.Errorf("%s must be listed once, with its difference", request)
			}
			listed[request] = text
		}
	}
	for i, o := range observed {
		if o.probesEmpty() && recorded[i].Status >= 300 && o.Status < 500 {
			continue
		}
		if got := compare(recorded[i], o); got != listed[o.Request] {
			t.Errorf("%s: %s\n\tlisted: %q; errors and warnings: %v", o.Request, got, listed[o.Request], o.errors)
		}
		delete(listed, o.Request)
	}
	for request := range listed {
		t.Errorf("%s lists %s, which does not exist", differencesFile, request)
	}
	for _, traffic := range f.server.Traffic() {
		if strings.Contains(traffic.Route, " "+vault.Prefix) && traffic.Answered == 0 {
			t.Errorf("no request to %s succeeded; add one", traffic.Route)
		}
	}
	t.Log(summarize(recorded, differences))
}

// summarize counts the requests whose responses match Vault's.
func summarize(recorded []observation, differences []difference) string {
	var accepted, rejected, excluded struct{ all, sameShape, sameValues int }
	for _, o := range recorded {
		if o.probesEmpty() {
			continue
		}
		var d difference
		if i := slices.IndexFunc(differences, func(d difference) bool { return d.Requests[o.Request] != "" }); i >= 0 {
			d = differences[i]
		}
		count := &accepted
		if o.Status >= 300 {
			count = &rejected
		} else if d.Excluded {
			count = &excluded
		}
		count.all++
		if sameShape(d.Requests[o.Request]) {
			count.sameShape++
		}
		if d.Requests[o.Request] == "" {
			count.sameValues++
		}
	}
	return fmt.Sprintf("Of the %d requests that Vault accepts, %d (%.1f%%) succeed with the same status, fields and types, "+
		"and %d also with the\nsame values. Another %d, for private key export, response wrapping and policies, are not "+
		"counted. Of the %d requests that\nVault rejects, %d fail with the same status, fields and types.",
		accepted.all, accepted.sameShape, 100*float64(accepted.sameShape)/float64(accepted.all), accepted.sameValues,
		excluded.all, rejected.all, rejected.sameShape)
}

func TestReferenceDifferences(t *testing.T) {
	testenv.Generator(t)
	const begin, end = "<!-- begin differences -->\n", "<!-- end differences -->\n"
	differences := readDifferences(t)
	want := summarize(readRecording(t), differences) + "\n\n| Difference | Reason |\n|---|---|\n"
	for _, d := range differences {
		if d.Difference == "" || d.Reason == "" {
			t.Errorf("incomplete entry: %+v", d)
		}
		want += "| " + d.Difference + " | " + d.Reason + " |\n"
	}
	before, rest, _ := strings.Cut(string(must(os.ReadFile(differencesPage))), begin)
	switch got, after, found := strings.Cut(rest, end); {
	case !found:
		t.Fatalf("%s has no section between %q and %q", differencesPage, begin, end)
	case testenv.Generating():
		if err := os.WriteFile(differencesPage, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	case got != want:
		t.Errorf("%s is stale; run 'make generate'", differencesPage)
	}
}
