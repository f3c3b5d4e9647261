package cmdutil

import (
	"encoding/json"
	"errors"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// shortOutputFlag is the hidden flag that provides -o. The shorthand cannot belong to --output itself, because commands
// in which -o names a file inherit that flag too.
const shortOutputFlag = "output-format"

// jsonValue is the value of --json, a Boolean view of --output.
type jsonValue struct{ output pflag.Value }

func (jsonValue) Type() string     { return "bool" }
func (v jsonValue) String() string { return strconv.FormatBool(v.output.String() == "json") }

func (v jsonValue) Set(text string) error {
	switch on, err := strconv.ParseBool(text); {
	case err != nil:
		return errors.New("must be true or false")
	case on:
		return v.output.Set("json")
	default:
		return v.output.Set("table")
	}
}

// AddJSONFlags adds --json to every command that has --output, and -o unless the command uses it for something else.
// Call it after ApplyFlagRules, so that all three spellings count as one flag.
func AddJSONFlags(root *cobra.Command) {
	Walk(root, func(cmd *cobra.Command) {
		output := cmd.Flag("output")
		if output == nil {
			return
		}
		if cmd.Flag("json") == nil {
			flags := cmd.Flags()
			if cmd.HasSubCommands() {
				flags = cmd.PersistentFlags()
			}
			flags.VarPF(jsonValue{output.Value}, "json", "", "same as --output json").NoOptDefVal = "true"
		}
		if cmd.Flags().ShorthandLookup("o") == nil {
			cmd.Flags().VarPF(output.Value, shortOutputFlag, "o", output.Usage).Hidden = true
		}
	})
}

// JSONRequested reports whether the command line of cmd selects JSON output. It reads args again, because cobra stops
// parsing at the first invalid flag.
func JSONRequested(cmd *cobra.Command, args []string) (requested bool) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.AddFlagSet(cmd.Flags())
	_ = flags.ParseAll(args, func(f *pflag.Flag, value string) error { // cobra reports syntax errors
		switch f.Name {
		case "json":
			requested, _ = strconv.ParseBool(value)
		case "output", shortOutputFlag:
			requested = value == "json"
		}
		return nil
	})
	return requested
}

// JSONError is the JSON form of a command's error. Scripts depend on the field names and codes.
type JSONError struct {
	Message  string `json:"error"`
	Code     string `json:"code"`
	ExitCode int    `json:"exit_code"`
	Hint     string `json:"hint,omitempty"`

	// The remaining fields come from an API error.
	Status    int      `json:"status,omitempty"`
	RequestID string   `json:"request_id,omitempty"`
	Retryable bool     `json:"retryable,omitempty"`
	Fields    any      `json:"fields,omitempty"`
	Effects   []string `json:"effects,omitempty"`
}

var exitCodeNames = map[int]string{1: "error", 2: "usage", 3: "denied", 4: "not-ready", 5: "conflict", 6: "incomplete"}

// Print writes e as one line. The code defaults to the name of the exit code.
func (e JSONError) Print(w io.Writer) {
	if e.Code == "" {
		e.Code = exitCodeNames[e.ExitCode]
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(e) // nowhere left to report a failure
}
