package sdk

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/api/credentials"
)

// TestSetupRecordIsNeverStored opens an application whose session and CRYPTOSERVE_CA both hold a setup record.
func TestSetupRecordIsNeverStored(t *testing.T) {
	var log bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	n := newFakeNode(t)
	record := "owner  alice  first password SECRET\n\n" + n.ca()
	n.login(func(s *credentials.Session) { s.CA = record })
	file := filepath.Join(t.TempDir(), "record.txt")
	if err := os.WriteFile(file, []byte(record), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CRYPTOSERVE_CA", file)
	if _, err := Open(t.Context(), Config{Name: "shop"}); err != nil {
		t.Fatal(err)
	}
	apps, _ := filepath.Glob(filepath.Join(defaultStore().AppsDir(), "*.json"))
	for _, path := range append(apps, defaultStore().SessionPath()) {
		if text, err := os.ReadFile(path); err != nil || bytes.Contains(text, []byte("SECRET")) || len(apps) != 1 {
			t.Errorf("%s of %v: %v\n%s", path, apps, err, text)
		}
	}
	if strings.Count(log.String(), "custodian ceremony") != 1 {
		t.Errorf("want one warning, got\n%s", &log)
	}
}
