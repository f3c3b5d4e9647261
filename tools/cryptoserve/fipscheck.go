package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/procedure"
	"cryptoserve/api/wire"
)

var (
	errFIPSBlocked    = errors.New("not ready for FIPS mode; apply the fixes and run the check again")
	errFIPSIncomplete = errors.New("the check found no problem, but could not be completed")
)

// enableFIPSAdvice does not lead straight to the setting, because enabling the mode unprepared locks users out.
const enableFIPSAdvice = "before you enable FIPS mode, run 'cryptoserve fips check' and follow runbooks/enable-fips.md " +
	"in the manual"

// fipsArguments rejects any argument of the fips command, and says where the mode is changed.
func fipsArguments(cmd *cobra.Command, args []string) error {
	changesMode := len(args) > 0 && slices.Contains([]string{"enable", "disable", "on", "off", "set", "mode"}, args[0])
	if changesMode {
		return fmt.Errorf("unknown command %q; the mode is the cluster setting fips.mode; %s", args[0], enableFIPSAdvice)
	}
	return unknownCommand(cmd, args)
}

func (a *app) fipsCheckCommand() *cobra.Command {
	var validatedOnly bool
	var period time.Duration
	cmd := &cobra.Command{
		Use: "check", Short: "List what would stop working in FIPS mode",
		Long: `List the users, contexts, keys, applications and connections that would stop working with
fips.mode set to enabled, and the fix for each. The check changes nothing.

Administrators see their own tenant. Operators see counts for each tenant, and every node
then tests its configured TLS servers with a handshake.

The exit code is 5 if something would stop working, and 6 if nothing was found but a node
or server could not be checked.`,
		Example: `  cryptoserve fips check
  cryptoserve fips check --validated-only --since 1h`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if period <= 0 {
				return commandUsageError(cmd, "--since must be positive, such as 1h")
			}
			report, err := call(cmd.Context(), a, withArgs((*client.Client).CheckFIPS, validatedOnly, time.Now().Add(-period)))
			if err == nil {
				err = a.print(report, fipsCheckView(&report))
			}
			switch {
			case err != nil || report.Result == "ready":
				return err
			case report.Result == "blocked":
				return errFIPSBlocked
			default:
				return errFIPSIncomplete
			}
		},
	}
	cmd.Flags().BoolVar(&validatedOnly, "validated-only", false, "also check for fips.validated_only")
	cmd.Flags().DurationVar(&period, "since", procedure.FIPSPeriod,
		"consider the requests and TLS clients of this `period`")
	return cmd
}

func fipsCheckView(r *wire.FIPSCheck) table {
	view := table{{"result", r.Result}}
	for _, f := range procedure.FIPSFindings(r, "'cryptoserve fips check'") {
		view = append(view, []any{f.Kind, f.Problem})
		if f.Fix != "" {
			view = append(view, []any{"  fix", f.Fix})
		}
	}
	return view
}
