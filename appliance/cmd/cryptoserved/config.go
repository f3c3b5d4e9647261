package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/devnode"
	"cryptoserve/appliance/offline"
)

func configCheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "check FILE",
		Aliases: []string{"validate"},
		Short:   "Validate a configuration file",
		Long: `Validate a configuration file as setup and a reload do, and check that the files it names
are usable. Each problem is reported with its key and line. Warnings, such as an address
that other hosts cannot reach, go to standard error and do not change the exit code. The
command changes nothing and does not use the PIN.`,
		Args: exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := offline.CheckConfig(c.Context(), args[0], c.ErrOrStderr()); err != nil {
				return err
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), args[0]+": ok")
			return err
		},
	}
}

func configShowCommand() *cobra.Command {
	var d devnode.Options
	var output string
	var shareable bool
	c := &cobra.Command{
		Use:     "show [FILE]",
		Aliases: []string{"get"},
		Short:   "Print the effective configuration and the source of each value",
		Long: `Print the value that each setting has at the node's next start, and its source:

  flag         a flag of 'cryptoserved dev'; pass the same flags to this command
  file         the configuration file, with the line
  setup        stored in DATA_DIR/node.json by initial setup, a join or a restore
  environment  FIPS_MODE or a systemd credential, as this command sees them
  default      the built-in default

The file overrides stored values; set a key to "" to clear one. Secret files are not read,
and values that can contain a secret are redacted. Run this command with sudo or as the
service account.`,
		Example: `  cryptoserved config show /etc/cryptoserve/config.yaml
  cryptoserved config show --config /etc/cryptoserve/config.yaml --output json`,
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case len(args) == 1 && d.Config == "":
				d.Config = args[0]
			case len(args) > 0 || d.Config == "":
				return usageError{errors.New("specify one configuration file, as FILE or with --config")}
			}
			if output != "table" && output != "json" {
				return usageError{errors.New("--output must be table or json")}
			}
			if shareable {
				return offline.ShareConfig(d.Config, c.OutOrStdout())
			}
			cfg, err := config.Parse(d.Config)
			if err != nil {
				return err
			}
			d.Override(&cfg)
			return offline.ShowConfig(&cfg, output == "json", c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	c.Flags().StringVar(&d.Config, "config", "", "configuration `FILE`, instead of the argument")
	c.Flags().StringVar(&output, "output", "table", "output `format`: table or json")
	c.Flags().BoolVar(&shareable, "shareable", false,
		"print JSON for a support bundle: locate each problem and withhold the values of its section")
	c.Flags().StringVar(&d.Listen, "listen", "", "override listen with `ADDR`")
	c.Flags().StringVar(&d.Cluster, "cluster", "", "override cluster.listen with `ADDR`")
	c.Flags().StringVar(&d.Name, "name", "", "override cluster.name with `NAME`")
	c.Flags().StringVar(&d.Audit, "audit", "", "override audit.durability with `MODE`")
	return c
}
