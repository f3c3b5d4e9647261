package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/evidence"
	"cryptoserve/engine/audit"
)

// errVerificationFailed is returned when verification reports findings.
var errVerificationFailed = errors.New("audit verification failed")

func (a *app) auditVerifyCommand() *cobra.Command {
	var policy string
	var want evidence.Check
	cmd := &cobra.Command{
		Use: "verify PATH", Short: "Verify an audit export, audit directory or inclusion proof",
		Long: `Verify offline that no audit record was modified, removed, inserted or reordered after the
nodes signed it. The report lists the first invalid record in each log and anything that
could not be verified.

--policy supplies the trusted keys from 'cryptoserve audit policy'. Without --policy, the
command trusts the keys in the export itself, so it cannot detect an export that was
forged with other keys.

--receipt takes the value of an Audit-Receipt header. The command then checks that the
export contains that record, and prints the record.`,
		Example: `  cryptoserve audit verify q4 --policy audit.policy
  cryptoserve audit verify q4 --receipt node_98a7856e1e126639/1042/9f86d0...
  cryptoserve audit verify payment-17.tlog-proof --policy audit.policy
  cryptoserve audit verify /mnt/copy-of-node-1/audit`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if policy != "" {
				var err error
				if want.Policy, err = os.ReadFile(policy); err != nil { // #nosec G304 -- user-supplied path
					return fmt.Errorf("read %s: %w", policy, withoutPath(err))
				}
			}
			info, err := os.Stat(args[0])
			if err != nil {
				return fmt.Errorf("read %s: %w", args[0], withoutPath(err))
			}
			if !info.IsDir() {
				return a.verifyProof(cmd, args[0], want)
			}
			if segments, _ := filepath.Glob(filepath.Join(args[0], "audit-*")); len(segments) == 0 {
				return a.verifyExport(args[0], want)
			}
			if policy != "" || want.Receipt != "" {
				return commandUsageError(cmd, "--policy and --receipt cannot be used with a node's audit directory")
			}
			return a.verifyAuditDir(args[0])
		},
	}
	cmd.Flags().StringVar(&policy, "policy", "", "`file` with the trusted keys")
	cmd.Flags().StringVar(&want.Receipt, "receipt", "", "`receipt` from an Audit-Receipt response header")
	return cmd
}

// verifyExport verifies an export and prints the report.
func (a *app) verifyExport(dir string, want evidence.Check) error {
	report, err := evidence.Verify(dir, want)
	if err != nil {
		return err
	}
	return a.printVerification(report, report.String(), report.OK())
}

func (a *app) verifyProof(cmd *cobra.Command, name string, want evidence.Check) error {
	if want.Policy == nil {
		return commandUsageError(cmd, "verifying a proof requires --policy FILE; get the file with 'cryptoserve "+
			"audit policy'")
	}
	file, err := os.ReadFile(name) // #nosec G304 -- user-supplied path
	if err != nil {
		return fmt.Errorf("read %s: %w", name, withoutPath(err))
	}
	proven, err := evidence.VerifyProof(file, want)
	if err != nil {
		return err
	}
	return a.printVerification(proven, proven.String(), true)
}

// verifyAuditDir verifies a node's audit directory and prints the report.
func (a *app) verifyAuditDir(dir string) error {
	report, err := audit.Verify(dir)
	if err != nil {
		return err
	}
	return a.printVerification(report, report.String(), report.OK())
}

func (a *app) printVerification(report any, text string, good bool) error {
	err := a.show(&streamSink{out: a.stdout}, report, func(w io.Writer) error {
		for line := range strings.Lines(text) {
			if _, err := fmt.Fprintln(w, stripControlChars(line)); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil && !good {
		err = errVerificationFailed
	}
	return err
}
