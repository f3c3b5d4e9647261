package cmdutil

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// CheckMissingValues returns an error if a flag would take another flag of the same command as its value. That happens
// after an unquoted shell variable that is not set. It also returns the command that args select.
//
// Call it before Execute: a parsed flag does not reveal whether its value was a separate word.
func CheckMissingValues(root *cobra.Command, args []string) (*cobra.Command, error) {
	isCompletion := len(args) > 0 && strings.HasPrefix(args[0], cobra.ShellCompRequestCmd)
	cmd, _, err := root.Find(args)
	if err != nil || isCompletion { // Execute reports an unknown command
		return root, nil
	}

	cmd.InitDefaultHelpFlag() // also merges the inherited flags
	for i := 0; i+1 < len(args) && args[i] != "--"; i++ {
		word := args[i]
		value := args[i+1]
		f := lookUpFlag(cmd, word)
		if f == nil || f.NoOptDefVal != "" {
			continue
		}

		name, _, _ := strings.Cut(value, "=")
		if value == "--" || lookUpFlag(cmd, name) != nil {
			return cmd, fmt.Errorf("%s has no value before %s; check for an unset variable, or write --%s=%s if that is "+
				"the value", word, name, f.Name, value)
		}
		i++ // skip the value
	}
	return cmd, nil
}

// lookUpFlag returns the flag of cmd that word names as --NAME or -N, or nil.
func lookUpFlag(cmd *cobra.Command, word string) *pflag.Flag {
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		return cmd.Flags().Lookup(name)
	}
	if len(word) == 2 && word[0] == '-' {
		return cmd.Flags().ShorthandLookup(word[1:])
	}
	return nil
}
