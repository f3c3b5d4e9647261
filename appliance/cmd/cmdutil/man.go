package cmdutil

import (
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// ManCommand returns the hidden command `man DIR`, which writes a page for each command of the program that it is added to. Section is
// the manual's: 1 for everybody's programs, 8 for those of administrators. The date of the pages is that of SOURCE_DATE_EPOCH, if set.
func ManCommand(section string) *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the man pages of all commands into a directory",
		Args:   cobra.ExactArgs(1),
		Hidden: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			root.DisableAutoGenTag = true
			root.CompletionOptions.HiddenDefaultCmd = true
			prepare(root)
			return doc.GenManTree(root, &doc.GenManHeader{Section: section, Source: "CryptoServe Appliance", Manual: "CryptoServe Appliance"}, args[0])
		},
	}
}

// columns are lines that help texts indent by two spaces.
var columns = regexp.MustCompile(`(?m)^ {2}(\S)`)

// prepare has the generator, which reads Markdown, leave indented lines as they are.
func prepare(cmd *cobra.Command) {
	cmd.Long = columns.ReplaceAllString(cmd.Long, "    $1")
	for _, sub := range cmd.Commands() {
		prepare(sub)
	}
}
