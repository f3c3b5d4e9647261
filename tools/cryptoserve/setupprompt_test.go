package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/yamlfile"
)

// TestInterview gives one invalid answer during initial setup and checks that only that question is repeated.
func TestInterview(t *testing.T) {
	var screen bytes.Buffer
	typed := "\nalice, bob\nnone, I accept the loss\n\nnone\n\nmaybe\n/mnt/backups\n\nenabled\n"
	a := &app{stdin: strings.NewReader(typed), stderr: &screen}
	questions := interview.Questions(wire.SetupPlace{Host: "node-7", DataDir: "/d"})
	checks := 0
	in, err := a.interview(t.Context(), questions, func(_ context.Context, in wire.FirstRun) error {
		if checks++; checks == 1 {
			return &client.Error{Status: 400, Fields: []wire.ProblemField{{Field: "config.fips.mode", Detail: "is none of them"}}}
		}
		return nil
	})
	if err != nil || checks != 2 {
		t.Fatalf("%d checks, %v\n%s", checks, err, &screen)
	}
	got, err := json.Marshal(in)
	const want = `{"version":1,"config":{"backup":{"targets":[{"directory":"/mnt/backups","name":"share"}]},"cluster":{"name":"node-7"},` +
		`"fips":{"mode":"enabled"},"hsm":{"softhsm_dir":"/d/token"}},"owners":["alice","bob"],"dual_control":"enabled",` +
		`"custodians":"none, I accept the loss"}`
	if err != nil || string(got) != want {
		t.Errorf("got  %s, %v\nwant %s", got, err, want)
	}
	if n := strings.Count(screen.String(), "FIPS mode"); n != 2 || strings.Count(screen.String(), "Node name") != 1 {
		t.Errorf("asked %d times:\n%s", n, &screen)
	}

	answers := yamlfile.Format(in)
	var record bytes.Buffer
	if err := writeRecord(&record, &wire.FirstRunRecord{Owners: []wire.FirstOwner{{Name: "alice"}}, Shares: []string{"one\n", "two\n"}}, answers); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(record.String(), "\f\none\n\f\ntwo\n") {
		t.Errorf("the custodians have no papers of their own: %q", &record)
	}
	_, rest, _ := strings.Cut(record.String(), "first-run.yaml")
	_, rest, _ = strings.Cut(rest, "\n\n")
	shown, _, _ := strings.Cut(rest, "\n\n")
	file := filepath.Join(t.TempDir(), "first-run.yaml")
	if err := os.WriteFile(file, []byte(shown), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, err := new(answerFile).read(t.Context(), file); err != nil || !reflect.DeepEqual(again, in) {
		t.Errorf("the record has the answers as %+v, %v\n%s", again, err, &record)
	}

	a = &app{stdin: strings.NewReader("node\n"), stderr: &screen}
	if _, err := a.interview(t.Context(), questions, nil); err == nil {
		t.Error("the end of the input was taken for answers")
	}
}

// A warning about the choice of custodians is shown before setup starts, and the operator answers once more.
func TestInterviewConfirmsAPermanentChoice(t *testing.T) {
	var screen bytes.Buffer
	a := &app{stdin: strings.NewReader("alice\n" + strings.Repeat(wire.NoCustodians+"\n", 2)), stderr: &screen}
	checks := 0
	check := func(context.Context, wire.FirstRun) (wire.FirstRunCheck, error) {
		checks++
		return wire.FirstRunCheck{Notes: []wire.AnswerNote{{Answer: interview.Custodians, Detail: "the warning"}}}, nil
	}
	in, err := a.interview(t.Context(), interview.Questions(wire.SetupPlace{})[:2], confirmingCustodians(check))
	if err != nil || checks != 2 || in.Custodians != wire.NoCustodians || !strings.Contains(screen.String(), "the warning") {
		t.Errorf("%d checks, custodians %q, %v\n%s", checks, in.Custodians, err, &screen)
	}
}

func TestAnswerFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "first-run.yaml")
	var f answerFile
	read := func(text string) (wire.FirstRun, error) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return f.read(t.Context(), name)
	}
	_, err := read("version: 1\n\nowner: [a]\n")
	if e, ok := errors.AsType[*yamlfile.Error](err); !ok || e.Line != 3 || e.Key != "owner" {
		t.Errorf("got %v, want an error for the key on line 3", err)
	}
	in, err := read("Version: 1\nowners: [007, null]\nconfig:\n  hsm:\n    token_label: 0012\n    sessions: 2\n" +
		"custodians: 2\u00a0of 3\n")
	const want = `{"version":1,"config":{"hsm":{"sessions":2,"token_label":"0012"}},"owners":["007","null"],"custodians":"2 of 3"}`
	if got, _ := json.Marshal(in); err != nil || string(got) != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
	rejected := &client.Error{Fields: []wire.ProblemField{{Field: "config.hsm.sessions"}, {Field: "config.names[0]"}}}
	if err := f.locate(rejected); !strings.Contains(rejected.Fields[0].Detail, "line 6") || rejected.Fields[1].Detail != "" {
		t.Errorf("got %v, want a line for the first field only", err)
	}
}

func TestPolicyFileInUTF16(t *testing.T) {
	if p, err := proposedPolicy([]byte("\xff\xfea\x00\r\x00\n\x00")); err != nil || p.Expression != "a" {
		t.Errorf("got %+v, %v, want expression %q", p, err, "a")
	}
	if cleanExpression(new("\xff\xfea")) == nil {
		t.Error("an expression with a UTF-16 byte-order mark was accepted")
	}
}
