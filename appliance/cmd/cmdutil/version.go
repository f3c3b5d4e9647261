package cmdutil

import "github.com/spf13/cobra"

// AddVersionFlag adds a --version flag to the root command, whose RunE must already be set. When the flag is given,
// printVersion runs instead of RunE. Cobra's built-in version flag is not used because it cannot share its
// implementation or the output flags with the "version" subcommand.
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
