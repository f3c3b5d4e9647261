package clustersettings

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

func parse(t *testing.T, text string) (Values, error) {
	t.Helper()
	var document map[string]any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	return Parse(document)
}

func mustParse(t *testing.T, text string) Values {
	t.Helper()
	values, err := parse(t, text)
	if err != nil {
		t.Fatal(err)
	}
	return values
}

// rejection returns the field and the detail of a fault.BadField.
func rejection(err error) string {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return fmt.Sprint(f.Fields)
	}
	return fmt.Sprint(err)
}

func TestNestedAndDottedKeysAreTheSame(t *testing.T) {
	nested := mustParse(t, `{"vault": {"enabled": "Yes"}, "limits": {"request_memory_bytes": 4294967296}}`)
	const want = `{"limits.request_memory_bytes":4294967296,"vault.enabled":true}`
	if got := string(nested.Encode()); got != want || len(nested.Changed(mustParse(t, want))) != 0 {
		t.Errorf("got %s, want %s and no changed settings", got, want)
	}
	if again, err := Parse(nested.Nested()); err != nil || string(again.Encode()) != want {
		t.Errorf("got %v, %v, want %s after a round trip", again, err, want)
	}
}

func TestParseRejectsByName(t *testing.T) {
	for text, want := range map[string]string{
		`{"hsm": {"module": "/x.so"}}`:                         "hsm.module is not a cluster setting",
		`{"master_key_generations": 200}`:                      "master_key_generations is a lifetime cap",
		`{"quotas": null}`:                                     "quotas is a section without settings",
		`{"vault": {}}`:                                        "vault is a section without settings",
		`{"vault": {"enable": true}}`:                          "this section has vault.enabled",
		`{"vault": {"enabled": true}, "vault.enabled": true}`:  "vault.enabled is set twice",
		`{"service_name": null}`:                               "service_name has no value",
		`{"audit.sinks": [{"token_file": "/etc/shadow"}]}`:     "audit.sinks[0].token_file names a file",
		`{"audit.sinks": [{"path": "/etc/cron.d/x"}]}`:         "audit.sinks[0].path is a path on a host",
		`{"audit.sinks": [{"url": "https://a/?key=x"}]}`:       "audit.sinks[0].url has a query",
		`{"backup.targets": [{"directory": "/mnt"}]}`:          "backup.targets[0].directory is a path on a host",
		`{"backup.targets": [{"s3": {"ca_file": "/x"}}]}`:      "backup.targets[0].s3.ca_file names a file",
		`{"sign_in.providers": [{"bind_password": 12345678}]}`: "bind_password must be text",
	} {
		if _, err := parse(t, text); !strings.Contains(rejection(err), want) {
			t.Errorf("%s: got %s, want %q", text, rejection(err), want)
		}
	}
}

func TestSecretsStayWithTheirServer(t *testing.T) {
	sink := func(url, token string) Values {
		return mustParse(t, fmt.Sprintf(`{"audit.sinks": [{"name": "siem", "url": %q, "token": %q}]}`, url, token))
	}
	stored := sink("https://a.example", "hunter2")
	if public := stored.Public(); len(public.Changed(sink("https://a.example", Redacted))) != 0 {
		t.Errorf("public form: %s", public.Encode())
	}
	if next, err := stored.Change(stored.Public(), nil); err != nil || len(stored.Changed(next)) != 0 {
		t.Errorf("the public form does not keep the secret: %v, %v", next, err)
	}
	if _, err := stored.Change(sink("https://b.example", Redacted), nil); !strings.Contains(rejection(err), "url changes") {
		t.Errorf("moved secret: %s", rejection(err))
	}
	if _, err := (Values{}).Change(stored.Public(), nil); !strings.Contains(rejection(err), "no stored value") {
		t.Errorf("unknown secret: %s", rejection(err))
	}
	want := []FieldChange{{"audit.sinks[siem].token", Redacted, Redacted}}
	if got := stored.Diff(sink("https://a.example", "hunter3")); !slices.Equal(got, want) {
		t.Errorf("diff: %v", got)
	}
}

func TestInlineFiles(t *testing.T) {
	document := map[string]any{"metrics": map[string]any{"token_file": "/run/token"}}
	if err := InlineFiles(document, func(path string, _ Content) (string, error) { return "in " + path, nil }); err != nil {
		t.Fatal(err)
	}
	if values, err := Parse(document); err != nil || values["metrics.token"] != "in /run/token" {
		t.Errorf("got %v, %v, want metrics.token = %q", values, err, "in /run/token")
	}
}

func TestCompare(t *testing.T) {
	report := func(vault string) *Report {
		return &Report{Visible: map[string]string{"vault.enabled": vault, "service_name": "kms"}}
	}
	got := Compare(map[string]*Report{"a": report("true"), "b": report("false"), "c": report("true"), "old": nil})
	if fmt.Sprint(got) != "[vault.enabled (a, c: true; b: false)]" {
		t.Errorf("got %v, want only vault.enabled to differ (a, c: true; b: false)", got)
	}
}
