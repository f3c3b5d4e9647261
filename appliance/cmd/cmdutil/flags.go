package cmdutil

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Walk calls visit for cmd and every command below it.
func Walk(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		Walk(sub, visit)
	}
}

// Repeatable marks a flag value that combines repeated flags but is not a pflag.SliceValue.
type Repeatable interface{ Repeatable() }

// singleValue is the value of a flag whose last occurrence wins.
type singleValue struct {
	pflag.Value
	name  string
	count int

	last  string // text of the previous occurrence
	fixed bool   // a later occurrence must have the same text
}

// ErrConflictingValues is the error of a flag that RejectConflictingValues has changed.
var ErrConflictingValues = errors.New("the flag was given more than once, with different values; remove one")

// RejectConflictingValues makes a single-value flag reject a second, different value. Call it after ApplyFlagRules.
func RejectConflictingValues(f *pflag.Flag) {
	if v, ok := f.Value.(*singleValue); ok {
		v.fixed = true
	}
}

var (
	integerType  = regexp.MustCompile(`^u?int\d*$`)
	leadingZeros = regexp.MustCompile(`^([+-]?)(?:0_?)+(\d)`) // pflag would read 030 as octal
)

// Set implements pflag.Value.
func (v *singleValue) Set(text string) error {
	if v.fixed && v.count > 0 && text != v.last {
		return ErrConflictingValues
	}
	v.count++
	v.last = text

	if !integerType.MatchString(v.Type()) {
		return v.Value.Set(text)
	}
	n, ok := new(big.Int).SetString(leadingZeros.ReplaceAllString(text, "$1$2"), 0)
	if !ok {
		return errors.New("must be a decimal integer, such as 30")
	}
	if v.Value.Set(n.String()) != nil {
		return errors.New("the number is out of range")
	}
	return nil
}

// ApplyFlagRules makes all flags but those in mayBeEmpty reject an empty value, makes integer flags ignore leading
// zeros, and counts the occurrences of single-value flags for WarnRepeatedFlags. Call it once, after the commands have
// their flags.
func ApplyFlagRules(root *cobra.Command, mayBeEmpty EmptyFlags) {
	done := map[*pflag.Flag]bool{}
	Walk(root, func(cmd *cobra.Command) {
		apply := func(f *pflag.Flag) {
			if done[f] {
				return
			}
			done[f] = true

			_, isList := f.Value.(pflag.SliceValue)
			_, repeatable := f.Value.(Repeatable)
			if mayBeEmpty.Match(cmd, f) == "" {
				rejectEmpty(f)
			}
			if !isList && !repeatable {
				f.Value = &singleValue{Value: f.Value, name: f.Name}
			}
		}

		cmd.Flags().VisitAll(apply)
		cmd.PersistentFlags().VisitAll(apply)
	})
}

// WarnRepeatedFlags prints a warning for each single-value flag that was given more than once. It omits the values,
// which can be secret.
func WarnRepeatedFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if v, ok := f.Value.(*singleValue); ok && v.count > 1 && v.name == f.Name { // -o shares the value of --output
			cmd.PrintErrf("%s: warning: --%s was given more than once; only the last value is used\n", cmd.Root().Name(), f.Name)
		}
	})
}

// CheckBuiltinArgs adds cobra's "help" and "completion" commands, and makes them reject the arguments that they would
// ignore. usage converts an error to the program's usage error. Set the output streams of root first.
func CheckBuiltinArgs(root *cobra.Command, usage func(error) error) {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, cmd := range root.Commands() {
		switch cmd.Name() {
		case "help":
			cmd.PreRunE = func(_ *cobra.Command, args []string) error {
				if _, rest, _ := root.Find(args); len(rest) > 0 { // Find fails only if arguments remain
					return usage(fmt.Errorf("unknown help topic %q", strings.Join(args, " ")))
				}
				return nil
			}
		case "completion":
			cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() } // cobra skips Args otherwise
			cmd.Args = func(_ *cobra.Command, args []string) error {
				if len(args) > 0 {
					return usage(fmt.Errorf("unknown shell %q; use bash, zsh, fish or powershell", args[0]))
				}
				return nil
			}
		}
	}
}
