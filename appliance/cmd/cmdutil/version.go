package cmdutil

import "github.com/spf13/cobra"

// AddVersionFlag adds a --version flag to root. When the flag is given, printVersion runs instead of root.RunE.
// root.RunE must already be set. Cobra's built-in flag is not used because it cannot share code and output flags with
// the version subcommand.
func AddVersionFlag(root *cobra.Command, printVersion func() error) {
	requested := root.Flags().Bool("version", false, "print the version")
	run := root.RunE
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *requested {
			return printVersion()
		}
		return run(cmd, args)
	}
}
