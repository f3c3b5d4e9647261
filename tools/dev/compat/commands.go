package compat

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// writeEnv is the name of an environment variable that tools/dev/release-data.sh sets to a testdata directory. If it is
// set, RequireFacts records the current interface in that directory instead of checking it.
const writeEnv = "RELEASE_DATA"

// RequireFacts checks that an interface is backward compatible. A fact is one line that describes part of the
// interface, such as a flag. Every fact in the named testdata file of the previous release must also be in today, the
// list of current facts. Additional facts are allowed.
func RequireFacts(t *testing.T, name, kind string, today []string) {
	t.Helper()
	slices.Sort(today)
	if dir := os.Getenv(writeEnv); dir != "" {
		if err := os.WriteFile(dir+"/"+name, []byte(strings.Join(today, "\n")+"\n"), 0o644); err != nil { // #nosec G306 -- test data
			t.Fatal(err)
		}
		return
	}

	raw, err := File(Previous, name)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(raw)), "\n")
	requireAll(t, strings.TrimSuffix(name, ".txt")+" of "+Previous, kind, released, today)
}

// requireAll fails the test for each line in released that is missing from today, unless breaks.txt lists it as a
// deliberate incompatibility.
func requireAll(t *testing.T, what, kind string, released, today []string) {
	t.Helper()
	if len(released) == 0 {
		t.Fatalf("%s: nothing to compare", what)
	}
	gone, err := Undeclared(missing(released, today))
	if err != nil {
		t.Fatal(err)
	}
	for _, fact := range gone {
		t.Errorf("%s: no longer true: %s", what, fact)
	}
	Report(t, what, kind, len(released))
}

func missing(released, today []string) []string {
	return slices.DeleteFunc(slices.Clone(released), func(fact string) bool { return slices.Contains(today, fact) })
}

// Commands describes a CLI's command tree as lines of text for RequireFacts. The lines cover the commands, their
// argument counts, and their flags with shorthands, types and defaults.
func Commands(root *cobra.Command) (facts []string) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		path := c.CommandPath()
		add := func(format string, args ...any) { facts = append(facts, path+" "+fmt.Sprintf(format, args...)) }
		for _, alias := range c.Aliases {
			add("is also %s", alias)
		}
		for n := range 4 {
			if c.Args == nil || c.Args(c, slices.Repeat([]string{"x"}, n)) == nil {
				add("takes %d arguments", n)
			}
		}
		flag := func(f *pflag.Flag) {
			if f.Name == "help" {
				return
			}
			value := "a value"
			if f.NoOptDefVal != "" {
				value = "no value"
			}
			add("--%s %s, %s", f.Name, f.Value.Type(), value)
			if f.Shorthand != "" {
				add("-%s is --%s", f.Shorthand, f.Name)
			}

			absent := f.DefValue
			if absent == "" && f.Value.String() == "[]" { // cmdutil hides the default of a list from the help
				absent = "[]"
			}
			if absent != "" {
				add("--%s is %s when absent", f.Name, absent)
			}
		}
		c.LocalFlags().VisitAll(flag) // an inherited flag is listed only where it is defined
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(root)
	return facts
}
