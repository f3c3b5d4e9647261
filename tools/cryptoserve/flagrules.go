package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/appliance/cmd/cmdutil"
)

// emptyFlags lists the flags that accept an empty value. All others reject it.
var emptyFlags = cmdutil.EmptyFlags{
	// Free text, which an update clears.
	"--description", "--message", "--reason", "--team", "--email", "--owner-email", "--common-name", "--key-name",
	"app token create --name", "user credential create --label",

	// Lists, for which it means no entries.
	"--allow", "--allow-cipher", "--allow-mode", "--role", "policy create --context", "policy change --context",
	"policy create --operation", "policy change --operation", "app create --grant", "app create --encrypt",
	"app create --decrypt", "app create --manage", "app create --manage-signing",

	// The first page of a list, and filters that only widen what is displayed.
	"--after", "--prefix", "--class", "--month", "kmip object list --state", "kmip object list --store",
	"audit search --action", "audit search --code", "audit search --context", "audit search --from", "audit search --to",
	"audit search --request-id", "audit search --result", "audit search --subject",

	// Choices, for which it selects the default.
	"--algorithm", "--derivation", "--encoding", "--environment", "--hash", "--padding", "--purpose",
	"--usage", "login --tenant", "login --user", "policy create --default", "policy test --application",
	"sign --format", "verify --format",
}

// rejectConflictingInputs makes the flags that name an input file, a key or associated data reject a second, different
// value. The global flags are exempt, because aliases and wrapper scripts set them for their callers to override.
func rejectConflictingInputs(root *cobra.Command) {
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			placeholder, _ := pflag.UnquoteUsage(f)
			isInputFile := placeholder == "file" && !isOutputFlag(f)
			isKeyOrAAD := slices.Contains([]string{"key", "key-id", "aad"}, f.Name)
			isGlobal := root.PersistentFlags().Lookup(f.Name) == f

			if (isInputFile || isKeyOrAAD) && !isGlobal {
				cmdutil.RejectConflictingValues(f)
			}
		})
	})
}

// formatWords are the values that -o has in tools where it selects a format.
var formatWords = []string{outputJSON, outputTable, "jsonl", "yaml", "yml"}

var lowercaseWord = regexp.MustCompile(`[a-z]+`)

// checkOutputPath returns a usage error if -o names a file or directory for cmd, but its value is a format.
func checkOutputPath(cmd *cobra.Command) error {
	path, _ := cmd.Flags().GetString("out") // "" if the command lacks the flag
	word := strings.ToLower(path)

	var flag string
	switch {
	case slices.Contains(ownFormats(cmd), word):
		flag = "--format " + word
	case word == outputTable:
		flag = "--output table"
	case slices.Contains(formatWords, word):
		flag = "--json"
	default:
		return nil
	}
	return commandUsageError(cmd, "-o is a path for this command, but %q is a format; use %s to select a format, or "+
		"-o ./%s to write to that path", path, flag, path)
}

// ownFormats returns the choices of the command's --format flag, unless the user has made one. The flag's help text
// lists them after a colon.
func ownFormats(cmd *cobra.Command) []string {
	format := cmd.Flags().Lookup("format")
	if format == nil || format.Changed {
		return nil
	}

	_, choices, _ := strings.Cut(format.Usage, ":")
	return slices.DeleteFunc(lowercaseWord.FindAllString(choices, -1), func(word string) bool { return word == "or" })
}
