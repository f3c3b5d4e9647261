package cmdutil

import "github.com/spf13/cobra"

// AddVersionFlag adds a --version flag that calls printVersion instead of root.RunE, which must be set. Unlike cobra's
// built-in flag, it lets the program share code and output flags with its version command.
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
