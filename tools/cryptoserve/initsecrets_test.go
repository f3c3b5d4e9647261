package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
)

func TestRecordFileIsNeverReadableByOthers(t *testing.T) {
	path := filepath.Join(t.TempDir(), "record.json")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o644); err != nil {
		t.Fatal(err)
	}
	a := &app{output: outputJSON, files: outputGuard{rule: outputRules["init"]}}
	out, err := a.openRecordOutput(path, "", &wire.FirstRun{})
	if err != nil {
		t.Fatal(err)
	}
	if err := out.Write(&wire.FirstRunRecord{Shares: []string{"SECRET"}}, ""); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() == 0 || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v; want the record with mode 0600", info, err)
	}
}

func TestCeremonyFileSendsNoShares(t *testing.T) {
	ceremony, err := custodian.Encode(&entity.Custodians{ID: "ceremony"})
	if err != nil {
		t.Fatal(err)
	}
	const share = "recovery share 1\n1234567 1234567 1234567 1234567\n"
	for content, want := range map[string]string{share + string(ceremony) + share: string(ceremony), share: ""} {
		path := filepath.Join(t.TempDir(), "ceremony.pem")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		in := wire.FirstRun{Custodians: path}
		switch err := readCeremony(&in); {
		case want == "" && (err == nil || strings.Contains(err.Error(), "1234567")):
			t.Errorf("a share instead of a ceremony: %v", err)
		case want != "" && (err != nil || in.Custodians != want):
			t.Errorf("sends %q, %v; want only the ceremony", in.Custodians, err)
		}
	}
}
