package interview

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestParseInvitation(t *testing.T) {
	const code = "csj1_AB-c"
	for text, want := range map[string]Invitation{
		code:                                 {Code: code},
		" csj1_A\r\nB-c\n":                   {Code: code},
		JoinCommand(code, ""):                {Code: code},
		JoinCommand(code, "/mnt/it's a dir"): {Code: code, BackupDir: "/mnt/it's a dir"},
		"sudo cryptoserve join csj1_A\nB-c \\\n --method=shared --standby": {Code: code, Method: "shared", Standby: true},
	} {
		if got := ParseInvitation(text); got != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

func TestBackupTargetIsNamedAsByTheFlags(t *testing.T) {
	question := QuestionFor(Settings(wire.SetupPlace{DataDir: "/data"}), Backup)
	for directory, want := range map[string]string{question.Default: "local", "/mnt/backups": "share"} {
		in := New()
		question.Apply(&in, directory)
		if got := fmt.Sprint(in.Config); !strings.Contains(got, "name:"+want) {
			t.Errorf("%s: got %s, want the name %s", directory, got, want)
		}
	}
}
