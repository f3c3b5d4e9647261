// Package doctest checks the documentation against the product: links, make targets, the files and tests that pages and
// comments name, and the commands that pages and messages quote.
package doctest

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Files returns the content of the repository's files that have one of the extensions, by their path from the root.
// It leaves out tests, test data, hidden directories and build output.
func Files(tb testing.TB, root string, extensions ...string) map[string]string {
	tb.Helper()
	files := map[string]string{}
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(path string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case e.IsDir() && (notSource(path) || e.Name() == "testdata"):
			return fs.SkipDir
		case !slices.Contains(extensions, filepath.Ext(path)) || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		content, err := fs.ReadFile(tree, path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return files
}

// notSource reports whether a directory, given by its path from the root, is hidden or holds build output.
func notSource(dir string) bool {
	return filepath.Base(dir)[0] == '.' || slices.Contains([]string{"bin", "dist", "api/python/build"}, dir)
}

var (
	codeBlock  = regexp.MustCompile("(?ms)^ *```(?:sh|bash|console)?\n.*?^ *```$|^ {4,}\\S[^\n]*")
	otherBlock = regexp.MustCompile("(?ms)^ *```(?:go|java|js|python|ya?ml|json|text|ini|mermaid)\n.*?^ *```$")
	codeSpan   = regexp.MustCompile("`[^`]+`")
	shellText  = regexp.MustCompile(`"[^"\n]*"|'[^'\n]*'`)
	comment    = regexp.MustCompile(`\s#.*`)
	subcommand = regexp.MustCompile(`^[a-z][a-z-]*$`)
	longFlag   = regexp.MustCompile(`^\[?--([a-z][a-z0-9-]*)`)
)

// codeLines returns the shell lines and the inline code of a Markdown page.
func codeLines(page string) []string {
	page = otherBlock.ReplaceAllString(strings.ReplaceAll(page, "\\\n", " "), "")
	var lines []string
	for _, block := range codeBlock.FindAllString(page, -1) {
		lines = append(lines, strings.Split(block, "\n")...)
	}
	for _, span := range codeSpan.FindAllString(codeBlock.ReplaceAllString(page, ""), -1) {
		lines = append(lines, strings.Trim(span, "`"))
	}
	return lines
}

// invocations returns the arguments of each call of program in a shell line.
func invocations(line, program string) [][]string {
	call := regexp.MustCompile(`(?:^|[|;&(]|\bsudo|\s--|\$)\s*(?:[A-Z_]+=\S+\s+)*(?:\S*bin/)?` + program + `\s([^|;&)<>]*)`)
	var calls [][]string
	for _, m := range call.FindAllStringSubmatch(shellText.ReplaceAllString(comment.ReplaceAllString(line, ""), "TEXT"), -1) {
		calls = append(calls, strings.Fields(m[1]))
	}
	return calls
}

// unknownArgument returns the first subcommand or flag of args that the command tree lacks, or "".
func unknownArgument(root *cobra.Command, args []string) string {
	cmd, _, _ := root.Find(args) // the loop below reports an unknown command more precisely
	path := strings.Fields(cmd.CommandPath())[1:]
	if n := len(path); cmd.HasSubCommands() && len(args) > n && slices.Equal(args[:n], path) {
		if subcommand.MatchString(args[n]) && !strings.Contains(cmd.Use, " ") {
			return args[n]
		}
	}
	cmd.InitDefaultHelpFlag()
	for _, arg := range args {
		if m := longFlag.FindStringSubmatch(arg); m != nil && cmd.Flag(m[1]) == nil {
			return arg
		}
	}
	return ""
}

// checkArguments checks a command line against the command tree. A runnable one must also have the arguments, flags
// and flag values that its command requires.
func checkArguments(root *cobra.Command, args []string, runnable bool) error {
	args = slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return arg == "--"+computed })
	cmd, rest, _ := root.Find(args)
	if cmd.HasSubCommands() && len(rest) > 0 && rest[0] == computed {
		return nil
	}
	if unknown := unknownArgument(root, args); unknown != "" {
		return fmt.Errorf("unknown command or flag %q", unknown)
	}
	if !runnable || slices.Contains(rest, "--help") {
		return nil
	}
	given := map[string]bool{}
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(cmd.Flags())
	// Values are often placeholders, so they are not parsed.
	err := flags.ParseAll(rest, func(f *pflag.Flag, _ string) error { given[f.Name] = true; return nil })
	flags.VisitAll(func(f *pflag.Flag) {
		if err == nil && f.Annotations[cobra.BashCompOneRequiredFlag] != nil && !given[f.Name] {
			err = fmt.Errorf("--%s is required", f.Name)
		}
	})
	if err != nil {
		return err
	}
	return checkCount(cmd, flags.Args())
}

// checkCount checks only the number of arguments, because a command may reject the values of placeholders.
func checkCount(cmd *cobra.Command, args []string) error {
	accepts := func(n int) bool { return cmd.ValidateArgs(slices.Repeat([]string{"a/b"}, n)) == nil }
	switch n := len(args); {
	case accepts(n), n > 0 && args[n-1] == computed && accepts(n-1): // a computed word may stand for flags
		return nil
	case !slices.ContainsFunc([]int{0, 1, 2, 3}, accepts): // the validator depends on flag values
		return nil
	default:
		return cmd.ValidateArgs(args)
	}
}

// addHelp adds the help of cmd and its subcommands to files, because the source does not show its computed parts.
func addHelp(files map[string]string, cmd *cobra.Command) {
	files[cmd.CommandPath()+" --help"] = cmd.Long + "\n" + cmd.Flags().FlagUsages()
	for _, sub := range cmd.Commands() {
		addHelp(files, sub)
	}
}

// CheckCommands fails the test if a page, a message or the API description quotes a subcommand or flag that the
// program does not have, or if a message tells the user to run an incomplete command. root is the repository's
// directory.
func CheckCommands(t *testing.T, root string, program *cobra.Command) {
	t.Helper()
	files := Files(t, root, ".md", ".go", ".yaml", ".yml", ".py", ".html")
	addHelp(files, program)

	program.InitDefaultHelpCmd()
	program.InitDefaultCompletionCmd()
	program.InitDefaultVersionFlag()
	checked := 0
	for name, text := range files {
		if !strings.Contains(text, program.Name()+" ") {
			continue
		}
		for _, q := range quotes(name, text, program) {
			if !strings.Contains(q.line, program.Name()) {
				continue
			}
			for _, args := range invocations(q.line, program.Name()) {
				checked++
				if err := checkArguments(program, args, q.runnable); err != nil {
					t.Errorf("%s: %s: %v", name, strings.TrimSpace(q.line), err)
				}
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d commands; the search is broken", checked)
	}
}
