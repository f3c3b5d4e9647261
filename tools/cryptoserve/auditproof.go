package main

import (
	"context"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
)

func (a *app) auditProofCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "proof RECEIPT", Short: "Get the proof that a record is in the audit log",
		Long: `, for the
Audit-Receipt of an answer. It leads from the record to a checkpoint that the nodes have
signed, and can be checked without the appliance: its format is c2sp.org/tlog-proof.
Applications may ask for it, too.`,
		Example: "  cryptoserve audit proof node_98a7856e1e126639/1042/9f86d0... --out payment-17.tlog-proof",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.fetchFile(cmd.Context(), out, func(ctx context.Context, c *client.Client) ([]byte, error) { return c.ProveRecord(ctx, args[0]) })
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "write to this `file` instead of standard output")
	return cmd
}

func (a *app) auditPolicyCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "policy", Short: "Get the keys that proofs and exports are checked with",
		Long: `, as a
file of c2sp.org/tlog-policy: whose signatures count for the audit logs. Get it once and
keep it where nobody who runs the appliance can change it.`,
		Example: "  cryptoserve audit policy --out audit.policy",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.fetchFile(cmd.Context(), out, func(ctx context.Context, c *client.Client) ([]byte, error) { return c.AuditPolicy(ctx) })
		},
	}
	cmd.Flags().StringVarP(&out, "out", "o", "", "write to this `file` instead of standard output")
	return cmd
}

// fetchFile downloads a file and writes it to out, or to standard output if out is empty.
func (a *app) fetchFile(ctx context.Context, out string, fetch func(context.Context, *client.Client) ([]byte, error)) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	to, err := a.openSink(out)
	if err != nil {
		return err
	}
	defer to.Discard()
	file, err := fetch(ctx, c)
	if err != nil {
		return err
	}
	if _, err := to.Write(file); err != nil {
		return err
	}
	return to.Commit()
}
