package cmdtest

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/appliance/cmd/cmdutil"
)

// CheckFlagRules fails the test if a flag of any command reads a leading zero as an octal prefix, or drops a repeated
// value silently. It runs only the PersistentPreRunE of root, and leaves the flags changed.
func CheckFlagRules(t *testing.T, root *cobra.Command) {
	t.Helper()
	var stderr strings.Builder
	root.SetErr(&stderr)
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden || f.Name == "json" { // spellings of --output
				return
			}
			name, kind := cmd.CommandPath()+" --"+f.Name, f.Value.Type()
			first, second := "101", "102"
			switch kind {
			case "bool":
				first, second = "true", "false"
			case "duration", "period":
				first, second = "101h", "102h"
			}
			err := cmd.ParseFlags([]string{"--" + f.Name + "=" + first, "--" + f.Name + "=" + second})
			if errors.Is(err, cmdutil.ErrConflictingValues) {
				return
			}
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			stderr.Reset()
			_ = root.PersistentPreRunE(cmd, nil) // may reject the values after the warning
			warned := strings.Contains(stderr.String(), "--"+f.Name+" was given more than once")
			combined := strings.Contains(f.Value.String(), first)
			if warned == combined || strings.Contains(stderr.String(), first) || strings.Contains(stderr.String(), second) {
				t.Errorf("%s, repeated: value %s, standard error %q", name, f.Value, &stderr)
			}
			if strings.Contains(kind, "int") {
				checkDecimal(t, name, f.Value)
			}
		})
	})
}

// pathPlaceholder matches the placeholder or name of a flag whose value is a path, a key or associated data.
var pathPlaceholder = regexp.MustCompile(`(?i)^(file|dir|directory|path|key|key-id|aad)$|-(file|dir|out)$`)

// CheckEmptyValues fails the test if a flag accepts an empty value without an entry in mayBeEmpty, if an entry covers
// a path, a key or associated data, or if an entry is unused.
func CheckEmptyValues(t *testing.T, root *cobra.Command, mayBeEmpty cmdutil.EmptyFlags) {
	t.Helper()
	used := map[string]bool{}
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			entry := mayBeEmpty.Match(cmd, f)
			used[entry] = true

			placeholder, _ := pflag.UnquoteUsage(f)
			sensitive := pathPlaceholder.MatchString(placeholder) || pathPlaceholder.MatchString(f.Name)
			mayAccept := entry != "" && !sensitive
			if accepted := f.Value.Set("") == nil; accepted != mayAccept {
				t.Errorf("%s --%s accepts an empty value: %t", cmd.CommandPath(), f.Name, accepted)
			}
		})
	})

	for _, entry := range mayBeEmpty {
		if !used[entry] {
			t.Errorf("there is no flag %q", entry)
		}
	}
}

func checkDecimal(t *testing.T, name string, value pflag.Value) {
	t.Helper()
	for _, text := range []string{"030", "+0030", "0_30", "3_0", "0x1e", "0o36", "0b11110"} {
		if err := value.Set(text); err != nil || value.String() != "30" {
			t.Errorf("%s %s: got %s, %v, want 30", name, text, value, err)
		}
	}
	for _, text := range []string{"0x", "1_", "1,000", "1.000", "1e2", "", "18446744073709551616"} {
		if value.Set(text) == nil {
			t.Errorf("%s accepts %q", name, text)
		}
	}
}

// CheckSurplusArgs fails the test if a command accepts more arguments than its Use line names. except lists the paths of
// commands that use or reject them when they run.
func CheckSurplusArgs(t *testing.T, root *cobra.Command, except ...string) {
	t.Helper()
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		most, words := 0, strings.Fields(cmd.Use)
		for i, word := range words[1:] {
			switch {
			case word == "|" || strings.Contains(words[i]+word, "--"): // a flag or its value
			case strings.Contains(word, "..."):
				return
			default:
				most++
			}
		}
		accepted := !cmd.Runnable() || cmd.ValidateArgs(slices.Repeat([]string{"a/b"}, most+1)) == nil
		if accepted != slices.Contains(except, cmd.CommandPath()) {
			t.Errorf("%s accepts %d arguments: %t", cmd.CommandPath(), most+1, accepted)
		}
	})
}
