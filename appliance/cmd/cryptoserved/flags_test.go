package main

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"cryptoserve/appliance/cmd/cmdtest"
	"cryptoserve/appliance/cmd/cmdutil"
)

func TestFlagAndArgumentRules(t *testing.T) {
	t.Setenv(directVariable, "1")
	root := newRootCommand(io.Discard, io.Discard)
	cmdtest.CheckSurplusArgs(t, root, "cryptoserved config show")
	cmdtest.CheckFlagRules(t, root)
	cmdtest.CheckEmptyValues(t, root, emptyFlags)
}

func TestJSONErrors(t *testing.T) {
	t.Setenv(directVariable, "1")
	for _, line := range []string{"config show a b --json", "config get --unknown -o json", "config show --output=json"} {
		var stderr strings.Builder
		root, args := newRootCommand(io.Discard, &stderr), strings.Fields(line)
		root.SetArgs(args)
		cmd, err := root.ExecuteC()
		if err == nil {
			t.Fatalf("%s succeeded", line)
		}
		printError(cmd, args, err)
		var got cmdutil.JSONError
		if err := json.Unmarshal([]byte(stderr.String()), &got); err != nil || got.ExitCode != exitUsage {
			t.Errorf("%s: got %q, %v, want a JSON error with exit code %d", line, &stderr, err, exitUsage)
		}
	}
}
