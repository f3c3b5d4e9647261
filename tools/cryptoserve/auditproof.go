package main

import (
	"context"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
)

func (a *app) auditProofCommand() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "proof RECEIPT", Short: "Get an inclusion proof for an audit record",
		Long: `Get an inclusion proof for the record identified by an Audit-Receipt response header. The
proof links the record to a checkpoint signed by the nodes and can be verified offline. It
uses the c2sp.org/tlog-proof format. Applications can also request proofs.`,
		Example: "  cryptoserve audit proof node_98a7856e1e126639/1042/9f86d0... --out payment-17.tlog-proof",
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
		Use: "policy", Short: "Get the public keys that verify proofs and exports",
		Long: `Get the trust policy for the audit logs in c2sp.org/tlog-policy format. It lists the keys
whose signatures are trusted. Download it once and store it where appliance operators
cannot modify it.`,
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
