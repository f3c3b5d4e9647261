package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"cryptoserve/appliance/config"
)

func TestHintsNameTheConfigurationFile(t *testing.T) {
	var out strings.Builder
	c := restoreCommand()
	c.SetOut(&out)
	c.SetErr(&out)
	if err := c.Flags().Set("config", "/etc/node.yaml"); err != nil {
		t.Fatal(err)
	}

	fillHints(c, nil)
	c.Println("use --config FILE")
	printError(c, nil, errors.New("use --config FILE"))

	if got := out.String(); strings.Count(got, "--config /etc/node.yaml") != 2 {
		t.Errorf("got %q, want the path in the result and in the error", got)
	}
}

func TestRecoveryLogOmitsRoutineEvents(t *testing.T) {
	for level, want := range map[string]int{"info": 1, "debug": 2} {
		var out strings.Builder
		var cfg config.Config
		cfg.Log.Level = level
		log, err := recoveryLog(newRootCommand(io.Discard, &out), &cfg)
		if err != nil {
			t.Fatal(err)
		}

		log.Info("election")
		log.Warn("problem")

		if got := strings.Count(out.String(), "\n"); got != want {
			t.Errorf("%s: got %d lines, want %d", level, got, want)
		}
	}
}
