package main

import (
	"io"
	"strings"
	"testing"

	"cryptoserve/appliance/cmd/cmdtest"
	"cryptoserve/appliance/release"
	"cryptoserve/tools/dev/testenv"
)

func TestCLIReference(t *testing.T) {
	testenv.Generator(t)
	cmdtest.CheckReference(t, "../../docs/reference/cli.md", newRootCommand(io.Discard, io.Discard))
}

func TestHelp(t *testing.T) {
	cmdtest.CheckHelp(t, newRootCommand(io.Discard, io.Discard))
}

func TestVersion(t *testing.T) {
	for _, arg := range []string{"version", "--version"} {
		var out strings.Builder
		root := newRootCommand(&out, io.Discard)
		root.SetArgs([]string{arg})
		if err := root.Execute(); err != nil {
			t.Fatalf("%s: %v", arg, err)
		}
		if want := "cryptoserved " + release.Version + "\n"; out.String() != want {
			t.Errorf("%s printed %q, want %q", arg, out.String(), want)
		}
	}
}
