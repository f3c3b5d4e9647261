package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) appRevokeCommand() *cobra.Command {
	var req wire.RevokeTokensRequest
	revoke := func(c *client.Client, ctx context.Context, id string) error {
		if err := c.RevokeCredentials(ctx, id, req); err != nil || req.KeepKeys {
			return err
		}
		return checkKeysRevoked(ctx, c, id)
	}

	cmd := &cobra.Command{
		Use: "revoke APPLICATION", Short: "Revoke all of an application's credentials",
		Long: `Revoke an application's tokens, secret IDs, client keys, workload bindings, client
certificate and self-managed key. The application keeps its grants.

To issue new credentials, run 'cryptoserve app rotate APPLICATION', or for a KMIP client
'cryptoserve kmip renew CLIENT --new-key'. The application's creator can issue new
credentials too; to prevent that, run 'cryptoserve app disable APPLICATION'.`,
		Example: "  cryptoserve app revoke app_shop_0123456789abcdef",
		RunE:    printResultOfArg(a, applicationStatusChange("without tokens", revoke), applicationStatusView),
	}
	addKeepKeysFlag(cmd, &req.KeepKeys)

	return a.requireConfirmation("token.revoke-all", false, targetByLookup(applicationID), cmd)
}

// addKeepKeysFlag adds --keep-keys to a command that revokes the credentials of applications.
func addKeepKeysFlag(cmd *cobra.Command, keep *bool) {
	cmd.Flags().BoolVar(keep, "keep-keys", false, "keep client certificates (including KMIP) and self-managed keys valid")
}

// checkKeysRevoked fails if an application has a certificate or self-managed key after a revocation. During a rolling
// upgrade, a node that still runs 1.6.0 keeps them and reports success.
func checkKeysRevoked(ctx context.Context, c *client.Client, id string) error {
	after, err := c.Application(ctx, id)
	if err != nil {
		return fmt.Errorf("the tokens were revoked, but checking the application's keys failed: %w", err)
	}

	hasOwnKey := len(after.PublicKey) > 0 && !after.KeptHere
	if hasOwnKey || after.CertificateKey != "" {
		return fmt.Errorf("the tokens were revoked, but the application still has a certificate or self-managed key; "+
			"run 'cryptoserve app disable %s', and repeat this command once every node is upgraded", id)
	}
	return nil
}
