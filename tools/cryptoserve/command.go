package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// groupCommand is a command that only holds others.
func groupCommand(name, short string, commands []*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: name, Short: short, Example: commands[0].Example}
	for _, sub := range commands {
		completeCommand(sub)
		cmd.AddCommand(sub)
	}
	return cmd
}

// completeCommand fills in what follows from the rest of a command: the arguments that it takes are those that Use names, and a Long that
// does not begin with a capital letter continues Short.
func completeCommand(cmd *cobra.Command) {
	check := cmd.Args
	if cmd.RunE == nil {
		check = unknownCommand
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	if check == nil {
		check = argsValidator(cmd.Use)
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return &usageError{err: err, command: cmd.CommandPath()}
		}
		return nil
	}
	if cmd.Long == "" {
		cmd.Long = "."
	}
	if cmd.Long[0] < 'A' || cmd.Long[0] > 'Z' {
		cmd.Long = cmd.Short + cmd.Long
	}
	cmd.SuggestionsMinimumDistance = 2
	acceptDays(cmd.Flags())
	acceptDays(cmd.PersistentFlags())
}

// argsValidator returns the check of the arguments that a Use names: [FILE] can be left out, ROLE... can be repeated, and a word after an
// option is its value.
func argsValidator(use string) cobra.PositionalArgs {
	least, most, repeated := 0, 0, false
	words := strings.Fields(use)
	for i, word := range words[1:] {
		if word == "|" || strings.Contains(word, "--") || strings.Contains(words[i], "--") {
			continue
		}
		most++
		if word[0] != '[' {
			least++
		}
		repeated = repeated || strings.HasSuffix(word, "...")
	}
	switch {
	case repeated:
		return cobra.MinimumNArgs(least)
	case most == 0:
		return cobra.NoArgs
	case least == most:
		return cobra.ExactArgs(least)
	case least == 0:
		return cobra.MaximumNArgs(most)
	default:
		return cobra.RangeArgs(least, most)
	}
}

func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	message := fmt.Sprintf("there is no command %q", args[0])
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		message += ", did you mean " + strings.Join(near, " or ") + "?"
	}
	return errors.New(message)
}

// commandUsageError is a command line that cannot be carried out; the next step is the command's help.
func commandUsageError(cmd *cobra.Command, format string, args ...any) error {
	return &usageError{err: fmt.Errorf(format, args...), command: cmd.CommandPath()}
}

// markRequired marks options that a command needs.
func markRequired(cmd *cobra.Command, options ...string) {
	for _, name := range options {
		_ = cmd.MarkFlagRequired(name) // fails for an option that there is not
	}
}

// requireMinimum refuses a number that is too small for an option.
func requireMinimum(cmd *cobra.Command, option string, value int) error {
	if value < 0 {
		return commandUsageError(cmd, "--%s must not be negative", option)
	}
	return nil
}

// checkOptions refuses a command line without an option that is required, or with both --NAME and --NAME-file.
func checkOptions(cmd *cobra.Command) (err error) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch file := cmd.Flags().Lookup(f.Name + "-file"); {
		case err != nil:
		case f.Annotations[cobra.BashCompOneRequiredFlag] != nil && (!f.Changed || f.Value.String() == ""):
			value, _ := pflag.UnquoteUsage(f)
			err = commandUsageError(cmd, "--%s %s is required", f.Name, strings.ToUpper(value))
		case file != nil && f.Changed && file.Changed:
			err = commandUsageError(cmd, "--%s and --%s cannot be used together", f.Name, file.Name)
		}
	})
	return err
}

// resetUnsetFlags puts other values into the variables of a command's options, but keeps what the command line gives.
func resetUnsetFlags(cmd *cobra.Command, fill func()) {
	var given []func()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values := list.GetSlice()
			given = append(given, func() { _ = list.Replace(values) }) // they were parsed before, as is the value below
			return
		}
		value := f.Value.String()
		given = append(given, func() { _ = f.Value.Set(value) })
	})
	fill()
	for _, set := range given {
		set()
	}
}
