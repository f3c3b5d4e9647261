package cmdutil

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An empty value usually comes from a shell variable that is not set. A command that took it for an absent flag would
// print a secret instead of saving it, or skip a check. Flags therefore reject it unless their program lists them.

// nonEmptyValue is a flag value that rejects the empty string.
type nonEmptyValue struct {
	pflag.Value
	flag *pflag.Flag
}

// nonEmptyList is a nonEmptyValue that remains a pflag.SliceValue.
type nonEmptyList struct {
	nonEmptyValue
	pflag.SliceValue
}

// Set implements pflag.Value.
func (v nonEmptyValue) Set(text string) error {
	const problem = "the value is empty; check for an unset variable"

	switch required := v.flag.Annotations[cobra.BashCompOneRequiredFlag] != nil; {
	case text != "":
		return v.Value.Set(text)
	case required:
		return errors.New(problem)
	default:
		return fmt.Errorf("%s, or omit --%s", problem, v.flag.Name)
	}
}

// rejectEmpty makes f reject an empty value.
func rejectEmpty(f *pflag.Flag) {
	list, isList := f.Value.(pflag.SliceValue)
	guarded := nonEmptyValue{Value: f.Value, flag: f}
	if !isList {
		f.Value = guarded
		return
	}

	f.Value = nonEmptyList{guarded, list}
	if f.DefValue == "[]" { // pflag hides this default only for its own types
		f.DefValue = ""
	}
}

// EmptyFlags lists the flags that accept an empty value. An entry is "--NAME" for every command, or "COMMAND --NAME"
// without the program name for one. A flag that names a file, a key or associated data does not belong here.
type EmptyFlags []string

// Match returns the entry that covers a flag of cmd, or "" if there is none.
func (e EmptyFlags) Match(cmd *cobra.Command, f *pflag.Flag) string {
	_, command, _ := strings.Cut(cmd.CommandPath(), " ")
	for _, entry := range []string{"--" + f.Name, command + " --" + f.Name} {
		if slices.Contains(e, entry) {
			return entry
		}
	}
	return ""
}

// CheckEmptyArgs returns an error if a positional argument is empty.
func CheckEmptyArgs(cmd *cobra.Command, args []string) error {
	i := slices.Index(args, "")
	if i < 0 || cmd.Name() == cobra.ShellCompRequestCmd { // completion passes an empty word
		return nil
	}
	return fmt.Errorf("argument %d is empty; check for an unset variable; usage: %s", i+1, cmd.UseLine())
}
