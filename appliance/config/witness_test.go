package config

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

func TestWitnessConfig(t *testing.T) {
	const (
		key = "outside.example/w+1907b39e+BMYgxzcS+PLjvWpPGBGekivcVVlf/DuJ94s6kmvu6QP3"
		log = "example/node+7e4334da+AdXf/5cOgJ/zzR19NF4/ngSzwNZMbA7TpsGTl0xatwHw"
		url = "https://witness.example"
	)
	good := WitnessConfig{Key: key, URL: url + "/"}
	if problems := witnessProblems([]WitnessConfig{good}); len(problems) > 0 {
		t.Fatalf("valid witness: got problems %v, want none", problems)
	}
	for name, c := range map[string]struct {
		witness WitnessConfig
		says    string
	}{
		"no key":          {WitnessConfig{URL: url}, "witnesses[1].key"},
		"a key of a log":  {WitnessConfig{Key: log, URL: url}, "witnesses[1].key"},
		"twice":           {good, "duplicate key"},
		"no scheme":       {WitnessConfig{URL: "witness.example:8444"}, "witnesses[1].url"},
		"the whole path":  {WitnessConfig{URL: url + "/add-checkpoint"}, "/add-checkpoint"},
		"a relative file": {WitnessConfig{URL: url, CAFile: "ca.pem"}, "absolute"},
	} {
		err := errors.Join(witnessProblems([]WitnessConfig{good, c.witness})...)
		if err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want an error containing %q", name, err, c.says)
		}
	}
	// A missing CA file does not stop the audit log from being signed; 'config check' reports it.
	away := WitnessConfig{Key: key, URL: url, CAFile: filepath.Join(t.TempDir(), "ca.pem")}
	if _, _, err := away.Open().Post(t.Context(), nil); err == nil || !strings.Contains(err.Error(), away.CAFile) {
		t.Errorf("a CA that is not there: %v", err)
	}
	cfg := Default()
	cfg.Audit.Witnesses = []WitnessConfig{away}
	if err := cfg.CheckFiles(); err == nil || !strings.Contains(err.Error(), "audit.witnesses[0]: ca_file") {
		t.Errorf("a CA that is not there: %v", err)
	}
}
