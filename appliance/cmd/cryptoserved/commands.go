package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/appliance"
	"cryptoserve/engine/audit"
)

func newRootCommand(out, errOut io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:           "cryptoserved",
		Short:         "The daemon of the CryptoServe appliance",
		Long:          "cryptoserved keeps a master key in a PKCS#11 token and serves cryptographic operations over REST.",
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetOut(out)
	root.SetErr(errOut)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return usageError{fmt.Errorf("%w; see '%s --help'", err, c.CommandPath())}
	})
	config := &cobra.Command{Use: "config", Short: "Work with the config file"}
	config.AddCommand(configCheckCommand())
	hsm := &cobra.Command{Use: "hsm", Short: "Work with the token"}
	hsm.AddCommand(hsmProbeCommand(), hsmDrillCommand(), hsmPINCommand())
	auditCommand := &cobra.Command{Use: "audit", Short: "Work with audit logs, off line"}
	auditCommand.AddCommand(auditVerifyCommand(), auditPrintCommand())
	cluster := &cobra.Command{Use: "cluster", Short: "Work with the cluster's data on this node, without the others"}
	cluster.AddCommand(clusterCACommand(), forceNewCommand())
	custodians, certificates := custodiansCommand(), certificateCommand()
	root.AddCommand(serveCommand(), devCommand(), joinCommand(), restoreCommand(), recoverAccessCommand(),
		recoverCommand(), custodians, cluster, certificates, config, hsm, auditCommand, doctorCommand(),
		versionCommand())
	for _, group := range []*cobra.Command{root, custodians, cluster, certificates, config, hsm, auditCommand} {
		group.Args = rejectUnknownCommand
		group.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	return root
}

// rejectUnknownCommand returns a usage error if a command group is given an argument that is not a subcommand.
func rejectUnknownCommand(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return usageError{fmt.Errorf("there is no command %q; see '%s --help'", c.CommandPath()+" "+args[0],
		c.CommandPath())}
}

// exactArgs requires exactly n arguments. Its error includes the usage line.
func exactArgs(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != n {
			return usageError{fmt.Errorf("got %d arguments, want %d: %s", len(args), n, c.UseLine())}
		}
		return nil
	}
}

// withConfig adds a required --config flag to c and calls run with the loaded configuration.
func withConfig(c *cobra.Command, run func(c *cobra.Command, config appliance.Config) error) *cobra.Command {
	var file string
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	c.Args = exactArgs(0)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if file == "" {
			return usageError{errors.New("--config FILE is required")}
		}
		config, err := appliance.Load(file)
		if err != nil {
			return err
		}
		return run(c, config)
	}
	return c
}

func serveCommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "serve --config FILE",
		Short: "Serve the node of this machine",
		Long: `Serve the node of the config file's data directory until SIGTERM or SIGINT. Requests that run are answered before it ends. It
prints the line "ready https://ADDRESS" once it answers; its log goes to standard error.

Where there is no node yet it prints "unprovisioned https://ADDRESS" and waits for 'cryptoserve init'. Sealed, it prints "sealed" and waits
for 'cryptoserve unseal'.

SIGHUP has it read the config file again. It takes log, names, tls.certificate_file, tls.key_file, audit.searchable and
audit.keep, all or nothing; a file with anything wrong, or with another change, changes nothing.`,
		Example: "  cryptoserved serve --config /etc/cryptoserve/config.yaml",
	}, func(c *cobra.Command, config appliance.Config) error {
		log, err := appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
		if err != nil {
			return err
		}
		return appliance.Serve(c.Context(), config, c.OutOrStdout(), log)
	})
}

func devCommand() *cobra.Command {
	var d appliance.DevConfig
	var level string
	c := &cobra.Command{
		Use:   "dev --dir DIR [--listen ADDR]",
		Short: "Run one node with a SoftHSM2 token in a directory of its own",
		Long: `Run one node for development and tests. The first start provisions it: a SoftHSM2 token, a cluster with the contexts
default, user-pii, payment-data and general, an application and an owner. It also writes DIR/config.yaml.
Later starts go on with the data in DIR and with what you change in that file; --listen, and --audit where it is given, count
for the one run.

Each start writes into DIR, before the line "ready https://ADDR":
  ca.pem       the CA of the API certificate
  app.token    an access token of the application, good for one hour
  app.refresh  a refresh token for it, good for 30 days
  owner.token  a session of the owner, good for 7 days

With --cluster other nodes can join this one. With --join the first start makes it a node of another's cluster: it prints a
fingerprint and waits until it is approved, see 'cryptoserved join --help'.

With --config the first start takes its settings from a file; when its section hsm names a token and a pin_file, the keys are made in
that token. Try it with 'cryptoserved hsm probe --config FILE' before.

Not for production without --config: the PIN of the token then lies beside the token.`,
		Example: `  cryptoserved dev --dir .dev --listen 127.0.0.1:8443
  cryptoserved dev --dir .dev --config my-hsm.yaml
  cryptoserved dev --dir .dev2 --listen 127.0.0.1:8445 --cluster 127.0.0.1:8446 --join csj1_...`,
		Args: exactArgs(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if d.Dir == "" {
				return usageError{errors.New("--dir DIR is required")}
			}
			if d.Config != "" && !c.Flags().Changed("listen") {
				d.Listen = "" // use the address in the file
			}
			log, err := appliance.NewLog(c.ErrOrStderr(), level)
			if err != nil {
				return usageError{err}
			}
			return appliance.Dev(c.Context(), d, c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&d.Dir, "dir", "", "the `DIR`ectory that holds everything")
	c.Flags().StringVar(&d.Listen, "listen", "127.0.0.1:8443",
		"the `ADDR`ess of the API, host:port; with --config that of the file counts unless this is given")
	c.Flags().StringVar(&d.Config, "config", "",
		"on the first start, begin with the settings of this `FILE`, such as a token of your own in its "+
			"section hsm")
	c.Flags().StringVar(&d.Audit, "audit", "",
		"audit durability: strict, or relaxed (a power cut can lose 50 ms); empty means as in config.yaml")
	c.Flags().StringVar(&d.Cluster, "cluster", "",
		"the `ADDR`ess of the cluster port, host:port; without it no other node can join")
	c.Flags().StringVar(&d.Name, "name", "", "what people call this node; the name of the host when empty")
	c.Flags().StringVar(&d.Join, "join", "",
		"on the first start, join the cluster of this invitation `CODE` instead of making one")
	c.Flags().BoolVar(&d.AdoptToken, "adopt-token", false,
		"on the first start, use the provisioned token in DIR/token, with its PINs in "+
			"DIR/token.pin and DIR/token.so-pin, instead of making one")
	c.Flags().StringVar(&level, "log-level", "warn", "debug, info, warn or error")
	return c
}

func joinCommand() *cobra.Command {
	var file, method, level string
	c := &cobra.Command{
		Use:   "join --config FILE CODE",
		Short: "Make this machine a node of a cluster",
		Long: `Make the node of the config file's data directory, which must be empty, a member of the cluster that an invitation
code is of ('cryptoserve cluster invite' prints one). It makes this node's own keys in its token, asks to join and prints a
fingerprint; an operator compares it and approves ('cryptoserve cluster approve'). Then the keys of the cluster come into the
token, wrapped for it by the token of a member: no host ever sees them. Cut off, run it again with the same code.

The methods: wrap (the default); shared, when all nodes use one partition of a network HSM; preloaded, when the vendor's cloning
has put the keys into the token.`,
		Example: "  cryptoserved join --config /etc/cryptoserve/config.yaml csj1_...",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if file == "" {
				return usageError{errors.New("--config FILE is required")}
			}
			config, err := appliance.Load(file)
			if err != nil {
				return err
			}
			log, err := appliance.NewLog(c.ErrOrStderr(), level)
			if err != nil {
				return usageError{err}
			}
			return appliance.Join(c.Context(), config, method, args[0], c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	c.Flags().StringVar(&method, "method", "wrap", "how the keys come into the token: wrap, shared or preloaded")
	c.Flags().StringVar(&level, "log-level", "warn", "debug, info, warn or error")
	return c
}

func restoreCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "restore --config FILE [BACKUP]",
		Short: "Bring a site back from a backup and a copy of a token",
		Long: `Make the first node of a new cluster after every node of the old one was lost. The token in the config file must be one of the
old cluster's or a copy of one, with its keys, and the data directory empty. BACKUP is a file, or the id of a backup in the targets of
the config file; without it, the newest backup there is restored.

The new cluster keeps the old one's CA, so that programs go on trusting it, and its schedule of backups. What came after the backup is
lost. Cut off, run it again. Then start the node with 'cryptoserved serve' and let other nodes join.`,
		Example: `  cryptoserved restore --config /etc/cryptoserve/config.yaml
  cryptoserved restore --config /etc/cryptoserve/config.yaml /media/usb/b.csbackup`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if file == "" {
				return usageError{errors.New("--config FILE is required")}
			}
			config, err := appliance.Load(file)
			if err != nil {
				return err
			}
			log, err := appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
			if err != nil {
				return err
			}
			return appliance.Restore(c.Context(), config, strings.Join(args, ""), c.OutOrStdout(), log)
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	return c
}

func forceNewCommand() *cobra.Command {
	var credential string
	c := withConfig(&cobra.Command{
		Use:   "force-new --config FILE --credential FILE",
		Short: "Go on with this node alone after the cluster has lost its quorum for good",
		Long: `Make a cluster of one out of the data of this node, which must be stopped. Only for a cluster whose majority is gone and
will not come back.

What may be lost: every change that this node had not received, such as a key made, a right taken away or granted, on the nodes
that are gone. What may appear: a change that was never acknowledged to its caller. Data encrypted with a key version that this
node does not know cannot be decrypted by it. Destroy the data directories of the other nodes before they start again: they would
go on as the old cluster. It takes the credential that was written when the cluster was made.`,
		Example: "  cryptoserved cluster force-new --config /etc/cryptoserve/config.yaml --credential /media/usb/force-new.credential",
	}, func(c *cobra.Command, config appliance.Config) error {
		if credential == "" {
			return usageError{errors.New("--credential FILE is required")}
		}
		log, err := appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
		if err != nil {
			return err
		}
		return appliance.ForceNew(c.Context(), config, credential, c.OutOrStdout(), log)
	})
	c.Flags().StringVar(&credential, "credential", "", "the `FILE` with the credential for going on alone")
	return c
}

func clusterCACommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "ca --config FILE",
		Short: "Print the certificate of the cluster CA, which programs trust",
		Long: `Print the certificate of the cluster CA that this node has, in PEM. Unlike 'cryptoserve cluster ca' it asks no node, and so
helps when the certificate that you and your programs trust has ended. It is not secret. The node may run; it renews a certificate that
has ended when it starts.`,
		Example: "  cryptoserved cluster ca --config /etc/cryptoserve/config.yaml > ca.pem",
	}, func(c *cobra.Command, config appliance.Config) error {
		return appliance.WriteAuthority(config, c.OutOrStdout())
	})
}

func recoverAccessCommand() *cobra.Command {
	var tenant string
	var roles []string
	c := withConfig(&cobra.Command{
		Use:   "recover-access --config FILE",
		Short: "Let a new operator or owner in when nobody can sign in any more",
		Long: `Print the code of an invitation for a new operator and owner. It works only on the machine of a node: with its data
directory, its token and the PIN, while the node is stopped. In a cluster the others go on, and a majority must answer.

The invitation stands in the audit log of this node. For a week every node tells everybody: in its log, in 'cryptoserve status' and,
with the name, in 'cryptoserve cluster status'. Until then the new user does not count as a second person where an act needs two.

An upgrade that was not finalised is finalised by this: no node can go back to the older program.`,
		Example: `  cryptoserved recover-access --config /etc/cryptoserve/config.yaml
  cryptoserved recover-access --config /etc/cryptoserve/config.yaml --tenant payments --role owner`,
	}, func(c *cobra.Command, config appliance.Config) error {
		log, err := appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
		if err != nil {
			return err
		}
		return appliance.RecoverAccess(c.Context(), config, tenant, roles, c.OutOrStdout(), c.ErrOrStderr(), log)
	})
	c.Flags().StringSliceVar(&roles, "role", []string{"operator", "owner"},
		"operator or owner; can be repeated. Only a user with both can invite operators")
	c.Flags().StringVar(&tenant, "tenant", "default", "the `NAME` of the tenant that the new user belongs to")
	return c
}

func doctorCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "doctor --config FILE",
		Short: "Look at this machine and its node, and say what to do",
		Long: `Look at the config file, the clock, the disks, the certificates and the node of this machine, whether it runs or not. A node
that runs also tells about its token, the quorum, backups and upgrades. Each thing that is wrong comes with what to do. Nothing is changed,
and the PIN is not tried. The exit code is 0 when nothing is wrong, else 1.`,
		Example: "  cryptoserved doctor --config /etc/cryptoserve/config.yaml",
		Args:    exactArgs(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if file == "" {
				return usageError{errors.New("--config FILE is required")}
			}
			return appliance.Examine(c.Context(), file, c.OutOrStdout())
		},
	}
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	return c
}

func configCheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE",
		Short: "Check a config file",
		Long: `Read a config file as 'serve' would. It reports every wrong value at once, and whether the module, the directory of
tokens and the PIN file can be used; of unknown keys and wrong types, the first with its line. Nothing is changed and no PIN
is tried.`,
		Args: exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := appliance.Check(args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), args[0]+": ok")
			return err
		},
	}
}

func hsmProbeCommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "probe --config FILE",
		Short: "Report what the token can do",
		Long: `Open the token named in the config file, with one login, and report its library, limits, mechanisms and the
appliance's objects on it. Then make, use and delete keys like the appliance's, and say what the token refuses, whether it is
full, derive-only or not usable, and which profile to use. A token that a node uses gets session
objects only, if it has such; a new one also permanent objects labelled cs-probe, for a moment. Stop the node that uses a SoftHSM2 token first.
The exit code is 0 when the token can be used, 1 when it cannot, 3 when it refused the PIN.`,
	}, func(c *cobra.Command, config appliance.Config) error {
		return appliance.ProbeToken(c.Context(), config, c.OutOrStdout())
	})
}

func hsmDrillCommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "drill --config FILE",
		Short: "Cause faults of the token and time the recovery",
		Long: `Open the token named in the config file, kill and freeze the process of its PKCS#11 module, lose its sessions and login, and
print how long it took to notice each fault and to recover. Nothing on the token changes. Use a test token or a maintenance window, and
stop the node that uses a SoftHSM2 token first.`,
	}, func(c *cobra.Command, config appliance.Config) error {
		log, err := appliance.NewLog(c.ErrOrStderr(), config.Log.Level)
		if err != nil {
			return err
		}
		return appliance.DrillToken(c.Context(), config, c.OutOrStdout(), log)
	})
}

func auditVerifyCommand() *cobra.Command {
	var key string
	c := &cobra.Command{
		Use:   "verify DIR",
		Short: "Verify the audit log of a node",
		Long: `Walk the audit segments in DIR, packed or not, and report each record that was changed, removed, swapped or added. It
needs no token and works on a copy or on the folder of a running node. What the node removed because audit.keep said so is told
and is no finding: the node signs that, and with --key only its own word counts. A hash chain does not show records cut off at its end.`,
		Example: "  cryptoserved audit verify .dev/audit",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			report, err := audit.Verify(args[0])
			if err != nil {
				return err
			}
			if key != "" {
				report.CheckKey(key)
			}
			if _, err := io.WriteString(c.OutOrStdout(), report.String()); err != nil {
				return err
			}
			if len(report.Findings) > 0 {
				return fmt.Errorf("the audit log in %s was changed: %d findings", args[0], len(report.Findings))
			}
			return nil
		},
	}
	c.Flags().StringVar(&key, "key", "",
		"SHA-256 of the node's key in hex, as 'cryptoserve cluster members --output json' has it")
	return c
}

func auditPrintCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "print DIR",
		Short: "Print the records of a node's audit log",
		Long: `Print all lines of the audit segments in DIR, packed or not, oldest first: one JSON object each. It needs no token and
works on a copy or on the folder of a running node. It does not verify them.`,
		Example: "  cryptoserved audit print .dev/audit | grep 0123456789abcdef",
		Args:    exactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return audit.Print(c.OutOrStdout(), args[0]) },
	}
}

func versionCommand() *cobra.Command {
	var commands bool
	c := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  exactArgs(0),
		RunE: func(c *cobra.Command, _ []string) error {
			if commands {
				_, err := fmt.Fprintln(c.OutOrStdout(), appliance.NewestCommand())
				return err
			}
			_, err := fmt.Fprintln(c.OutOrStdout(), "cryptoserved", appliance.Version)
			return err
		},
	}
	c.Flags().BoolVar(&commands, "commands", false,
		"print the newest version of commands that this program knows instead: a cluster that has "+
			"finalised a newer one does not work with it")
	return c
}
