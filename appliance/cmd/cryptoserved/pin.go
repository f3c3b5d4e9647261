package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/appliance"
)

func hsmPINCommand() *cobra.Command {
	var file, former string
	c := &cobra.Command{
		Use:   "change-pin --config FILE NEW",
		Short: "Give the token another PIN, and the node too",
		Long: `Give the token of this node, which must be stopped, the PIN that the file NEW holds on one line, and write it into hsm.pin_file in place
of the former one. Only the user of the node may be able to read NEW. Cut off at any point, run the same command again, or start the node. No
wrong PIN is tried twice.

With --pin-file the former PIN is in that file, where the new one takes its place: for a PIN that systemd hands over.`,
		Example: "  cryptoserved hsm change-pin --config /etc/cryptoserve/config.yaml /var/lib/cryptoserve/pin",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, log, err := loadConfigAndLog(c, file)
			if err != nil {
				return err
			}
			return appliance.ChangePIN(config, former, args[0], c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	c.Flags().StringVar(&former, "pin-file", "", "the `FILE` with the former PIN, if it is not hsm.pin_file")
	return c
}
