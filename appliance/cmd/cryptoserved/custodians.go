package main

import (
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"cryptoserve/appliance"
)

// custodiansCommand groups the key ceremony commands.
func custodiansCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "custodians", Short: "Give the keys of a cluster to people who can bring them back together",
	}
	c.AddCommand(custodiansNewCommand(), custodiansCheckCommand(), custodiansSetCommand())
	return c
}

func custodiansNewCommand() *cobra.Command {
	var shares, needed int
	c := &cobra.Command{
		Use:   "new DIR",
		Short: "Make a recovery key and its shares",
		Long: `Make a recovery key, split it, and write into the new directory DIR a file for each custodian to print, and ceremony.pem for
'cryptoserved custodians set'. The recovery key itself is kept nowhere. Use a machine without a network, and a DIR in memory, such as
/dev/shm/ceremony: nothing of it may stay on a disk.`,
		Example: "  cryptoserved custodians new --shares 5 --needed 3 /dev/shm/ceremony",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return appliance.NewCustodians(needed, shares, args[0], c.OutOrStdout())
		},
	}
	c.Flags().IntVar(&shares, "shares", 5, "how many custodians there are, at most 16")
	c.Flags().IntVar(&needed, "needed", 3, "how many of them bring the keys back, at least 2")
	return c
}

func custodiansCheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check [FILE]",
		Short: "Check one share",
		Long: `Read one share from standard input, as it stands on paper, and say whether it is right. FILE is ceremony.pem or a backup: then the
share is compared with it. Input on a terminal is hidden; errors name the line and group of a wrong digit.
Use a machine without a network.`,
		Example: "  cryptoserved custodians check /media/usb/b.csbackup",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return appliance.CheckShare(c.Context(), append(args, "")[0], c.InOrStdin(), c.OutOrStdout())
		},
	}
}

func custodiansSetCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "set --config FILE CEREMONY",
		Short: "Wrap the keys of the cluster for the custodians of a ceremony",
		Long: `Have the token of this node, which must be stopped, wrap the keys of the cluster for the recovery key of a ceremony. CEREMONY is
the ceremony.pem that 'cryptoserved custodians new' wrote. From then on every backup has the wrapped keys, which only the shares open. In a
cluster the other nodes go on, and a majority must answer. hsm.so_pin_file must name the PIN of the token's security officer.

The custodians of an earlier ceremony go on opening the backups that were made for them, and no later ones.`,
		Example: "  cryptoserved custodians set --config /etc/cryptoserve/config.yaml /media/usb/ceremony.pem",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, log, err := loadConfigAndLog(c, file)
			if err != nil {
				return err
			}
			return appliance.SetCustodians(c.Context(), config, args[0], c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	return c
}

func recoverCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "recover --config FILE BACKUP",
		Short: "Bring the keys of a cluster into a new token, with the shares of its custodians",
		Long: `Read the shares of custodians from standard input, as they stand on paper, open the keys that the file BACKUP has for them, and bring
those into the token of the config file, which must be empty. A wrong digit is named, and its line typed again. Then 'cryptoserved restore'
brings the site back.

Input on a terminal is hidden. Nothing is written until enough valid shares are entered. If hsm.softhsm_dir is missing
or empty, the SoftHSM token is created with the same defaults as 'cryptoserve init'.
Existing PIN files are used, never overwritten.

The keys are in the memory of this machine meanwhile. It must have no network and never have one again before it was switched off.`,
		Example: "  cryptoserved recover --config /etc/cryptoserve/config.yaml /media/usb/b.csbackup",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, log, err := loadConfigAndLog(c, file)
			if err != nil {
				return err
			}
			return appliance.Recover(c.Context(), config, args[0], c.InOrStdin(), c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	return c
}

// loadConfigAndLog loads the configuration and creates a logger, for commands that take arguments and therefore cannot
// use withConfig.
func loadConfigAndLog(c *cobra.Command, file string) (config appliance.Config, log *slog.Logger, err error) {
	if file == "" {
		return config, nil, usageError{errors.New("--config FILE is required")}
	}
	if config, err = appliance.Load(file); err != nil {
		return config, nil, err
	}
	log, err = appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
	return config, log, err
}
