package interview

import "testing"

func TestJoinCommand(t *testing.T) {
	for dir, flag := range map[string]string{
		"":                 "",
		"/mnt/backups":     " --backup-dir /mnt/backups",
		"/mnt/bob's $HOME": ` --backup-dir '/mnt/bob'\''s $HOME'`,
		"/mnt/a\nb":        "",
	} {
		if got, want := JoinCommand("CODE", dir), "cryptoserve join CODE --name NAME --hsm MODULE --method METHOD"+flag; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
