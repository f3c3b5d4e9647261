package doctest

import (
	"testing"

	"github.com/spf13/cobra"
)

func TestWrongHintsAreFound(t *testing.T) {
	program, show := &cobra.Command{Use: "cryptoserve"}, &cobra.Command{Use: "show NAME", Args: cobra.ExactArgs(1)}
	show.Flags().String("out", "", "")
	program.AddCommand(show)
	const hint = "package p; var hint = "
	for _, c := range []struct {
		file, text string
		wrong      bool
	}{
		{"a.go", hint + `"run 'cryptoserve show " + id + " --out FILE'"`, false},
		{"a.go", hint + `"see 'cryptoserve show'"`, false},
		{"a.go", hint + `"cryptoserve signing label"`, false},
		{"a.go", hint + `"run 'cryptoserve show'"`, true},
		{"a.go", hint + `"run 'cryptoserve show a b'"`, true},
		{"a.go", hint + `"run 'cryptoserve show a --out'"`, true},
		{"a.go", hint + `"see 'cryptoserve show " + id + " --in FILE'"`, true},
		{"a.go", hint + `"  cryptoserve show a -x"`, true},
		{"appliance/console/a.go", hint + `"cryptoserve list {}"`, true},
		{"a.py", "f\"see 'cryptoserve show {app['id']} \"\n  \"--in FILE'\"", true},
		{"a.html", "<code>cryptoserve list</code>", true},
	} {
		wrong := false
		for _, q := range quotes(c.file, c.text, program) {
			for _, args := range invocations(q.line, program.Name()) {
				wrong = wrong || checkArguments(program, args, q.runnable) != nil
			}
		}
		if wrong != c.wrong {
			t.Errorf("%s: rejected = %t, want %t", c.text, wrong, c.wrong)
		}
	}
}
