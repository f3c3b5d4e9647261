package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestNoBreakSpaceInTheMasterFileIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{"master": "s3cret\u00a0\n", "salt": "salt", "keys": "id,context,tenant_id,version\nk,c,t,1\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	cmd := new(app).importLegacyCommand()
	cmd.SetArgs([]string{"--master-file", "master", "--salt-file", "salt", "--keys", "keys"})
	if got := fmt.Sprint(cmd.Execute()); !strings.Contains(got, "no-break space") || strings.Contains(got, "s3cret") {
		t.Errorf("got %s, want an error that names the no-break space but not the secret", got)
	}
}
