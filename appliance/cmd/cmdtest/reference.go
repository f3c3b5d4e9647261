// Package cmdtest checks the help text of the cryptoserve and cryptoserved commands and generates the CLI reference.
package cmdtest

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/tools/dev/testenv"
)

// CheckReference fails the test if the given Markdown page has an outdated reference section for the root command. With
// 'make generate' it rewrites the section instead. The page is locked because the tests of cryptoserve and
// cryptoserved share it and may run concurrently.
func CheckReference(t *testing.T, page string, root *cobra.Command) {
	t.Helper()
	mode := os.O_RDONLY
	if testenv.Generating() {
		mode = os.O_RDWR
	}
	f, err := os.OpenFile(page, mode, 0) // #nosec G304 -- path supplied by the test
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // also releases the lock
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- begin "+root.Name()+" -->\n", "<!-- end "+root.Name()+" -->\n"
	before, rest, _ := strings.Cut(string(text), begin)
	got, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no section between %q and %q", page, begin, end)
	}
	var want strings.Builder
	writeProgram(&want, root)
	if got == want.String() {
		return
	}
	if !testenv.Generating() {
		t.Fatalf("the %s section of %s is stale; run 'make generate'", root.Name(), page)
	}
	if err := f.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(before+begin+want.String()+end+after), 0); err != nil {
		t.Fatal(err)
	}
}

// CheckHelp fails the test if the long help of cmd or a subcommand is a sentence fragment or has an overlong line.
func CheckHelp(t *testing.T, cmd *cobra.Command) {
	t.Helper()
	const maxWidth = 92
	if cmd.Long != "" && !sentenceStart.MatchString(cmd.Long) {
		t.Errorf("%s: long help does not start with a sentence: %q", cmd.CommandPath(), cmd.Long)
	}
	for line := range strings.SplitSeq(cmd.Long, "\n") {
		if len(line) > maxWidth {
			t.Errorf("%s: help line exceeds %d characters: %s", cmd.CommandPath(), maxWidth, line)
		}
	}
	for _, sub := range cmd.Commands() {
		CheckHelp(t, sub)
	}
}

var (
	sentenceStart = regexp.MustCompile(`^([A-Z]|cryptoserved? )`)
	// codeSpan matches the quoted commands and flag names in help text.
	codeSpan = regexp.MustCompile(`'(?:cryptoserved?|app|encrypt|set) [^']+'|\B--[a-z][a-z0-9-]*`)
)

// topicsGroup is the ID of the group whose commands only print their help.
const topicsGroup = "Help topics"

// writeProgram writes a program's description and global flags, and an index of its commands in the groups of --help.
func writeProgram(b *strings.Builder, root *cobra.Command) {
	fmt.Fprintf(b, "\n## %s\n", root.Name())
	writeHelp(b, root)
	writeFlags(b, "Flag", root.LocalNonPersistentFlags())
	writeFlags(b, "Global flag", root.PersistentFlags())

	groups := map[string][]*cobra.Command{}
	for _, cmd := range root.Commands() {
		groups[cmd.GroupID] = append(groups[cmd.GroupID], cmd)
	}

	ungrouped := &cobra.Group{Title: "Commands"}
	for _, group := range append(slices.Clone(root.Groups()), ungrouped) {
		entries := indexEntries(groups[group.ID])
		if entries != "" && group.ID != topicsGroup {
			fmt.Fprintf(b, "\n### %s\n\n%s", strings.TrimSuffix(group.Title, ":"), entries)
		}
	}

	for _, topic := range groups[topicsGroup] {
		fmt.Fprintf(b, "\n### %s\n", topic.CommandPath())
		writeHelp(b, topic)
	}
}

// indexEntries returns a list with the summary and the subcommands of each visible command.
func indexEntries(commands []*cobra.Command) string {
	var b strings.Builder
	for _, cmd := range commands {
		if cmd.Hidden {
			continue
		}

		fmt.Fprintf(&b, "- `%s`: %s.\n", cmd.CommandPath(), cmd.Short)
		if names := subcommands(cmd); len(names) > 0 {
			fmt.Fprintf(&b, "  - `%s`\n", strings.Join(names, "`, `"))
		}
	}
	return b.String()
}

// subcommands returns the visible commands below cmd, each with its path from there.
func subcommands(cmd *cobra.Command) (names []string) {
	for _, sub := range cmd.Commands() {
		if sub.Hidden {
			continue
		}

		nested := subcommands(sub)
		if len(nested) == 0 {
			names = append(names, sub.Name())
		}
		for _, name := range nested {
			names = append(names, sub.Name()+" "+name)
		}
	}
	return names
}

func writeHelp(b *strings.Builder, cmd *cobra.Command) {
	for paragraph := range strings.SplitSeq(cmd.Long, "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			fmt.Fprintf(b, "\n```text\n%s\n```\n", paragraph)
		} else {
			fmt.Fprintf(b, "\n%s\n", markdown(paragraph))
		}
	}
}

func writeFlags(b *strings.Builder, title string, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	fmt.Fprintf(b, "\n| %s | Description |\n|---|---|\n", title)
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		value, usage := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		usage = markdown(usage)
		if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
			usage += " (default `" + f.DefValue + "`)"
		}
		fmt.Fprintf(b, "| `%s` | %s |\n", name, strings.ReplaceAll(usage, "|", `\|`))
	})
}

// markdown formats the commands and flags in help text as code.
func markdown(text string) string {
	text = codeSpan.ReplaceAllStringFunc(text, func(s string) string { return "`" + strings.Trim(s, "'") + "`" })
	return strings.ReplaceAll(text, "~/.", `\~/.`)
}
