package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
)

const withoutClientKeyNote = "the file has no client key, so it must stay writable and must not be copied to " +
	"replicas; an application can have at most 32 client keys"

// newClientKey generates a client key and the request field that registers it.
func newClientKey(name string) (*credentials.ClientKey, *wire.NewClientKey, error) {
	key, public, err := credentials.GenerateClientKey()
	if err != nil {
		return nil, nil, fmt.Errorf("generate a client key: %w", err)
	}
	return key, &wire.NewClientKey{PublicKey: base64.StdEncoding.EncodeToString(public), Name: name}, nil
}

func (a *app) clientKeyCommand() *cobra.Command {
	return groupCommand("client-key", "Manage the keys with which an application's clients sign their tokens",
		[]*cobra.Command{
			a.clientKeyAddCommand(),
			{
				Use: "list APPLICATION", Short: "List an application's client keys",
				Long:    `List an application's client keys, oldest first. A client key is valid until it is removed.`,
				Example: "  cryptoserve app client-key list shop",
				RunE:    printResultOfArg(a, byID(applicationID, listClientKeys), clientKeysView),
			},
			a.requireConfirmation("client-key.remove", false, grantTarget, &cobra.Command{
				Use: "remove APPLICATION KEY-ID", Short: "Remove a client key",
				Long: `Remove a client key and revoke the tokens in the same credential file. The revocation takes
effect immediately on all nodes. The application's other credentials remain valid.`,
				Example: "  cryptoserve app client-key remove shop ck_0123456789abcdef01234567",
				RunE: func(cmd *cobra.Command, args []string) error {
					remove := func(c *client.Client, ctx context.Context, id string) (map[string]string, error) {
						return map[string]string{"id": args[1], "status": "removed"}, c.RemoveClientKey(ctx, id, args[1])
					}
					return callAndPrint(cmd.Context(), a, withArg(byID(applicationID, remove), args[0]),
						applicationStatusView)
				},
			}),
		})
}

func (a *app) clientKeyAddCommand() *cobra.Command {
	var to credentialsOption
	var publicFile string
	cmd := &cobra.Command{
		Use: "add APPLICATION", Short: "Add a client key and write a credential file",
		Long: `Generate a client key on this host, register its public key, and write a credential file.
The application's other credentials remain valid.

With --public-key, register an existing Ed25519 key instead, and write no file.`,
		Example: "  cryptoserve app client-key add shop --key-name eu-west --out-dir secrets",
		RunE: func(cmd *cobra.Command, args []string) error {
			if (publicFile != "") == (to.dir != "" || to.save) {
				return commandUsageError(cmd, "specify one of --out-dir, --save and --public-key")
			}
			supplied := wire.NewClientKey{Name: to.keyName}
			if publicFile != "" {
				text, err := readPublicPEM("public key", publicFile, "PUBLIC KEY")
				if err != nil {
					return err
				}
				supplied.PublicKey = strings.TrimSpace(text)
			}
			return issueTokens(cmd, a, &to, false, func(
				c *client.Client, ctx context.Context, generated *wire.NewClientKey,
			) (wire.IssuedApplication, error) {
				id, err := sdkApplicationID(c, ctx, args[0])
				if err != nil {
					return wire.IssuedApplication{}, err
				}
				if generated != nil {
					return c.AddClientKey(ctx, id, wire.AddClientKeyRequest{ClientKey: *generated})
				}
				answer, err := c.AddClientKey(ctx, id, wire.AddClientKeyRequest{ClientKey: supplied})
				answer.IssuedTokens = wire.IssuedTokens{} // the key's holder signs its own tokens
				return answer, err
			}, issuedTokens, a.issuedView)
		},
	}
	cmd.Flags().StringVar(&publicFile, "public-key", "", "PEM `file` with the Ed25519 public key to register")
	to.register(cmd)
	return cmd
}

type clientKeyList struct {
	ClientKeys []wire.ClientKey `json:"client_keys"`
}

func listClientKeys(c *client.Client, ctx context.Context, id string) (clientKeyList, error) {
	p, err := c.Application(ctx, id)
	return clientKeyList{append([]wire.ClientKey{}, p.ClientKeys...)}, err
}

func clientKeysView(list clientKeyList) table {
	view := table{{"ID", "NAME", "CREATED", "CREATED BY"}}
	for _, k := range list.ClientKeys {
		view = append(view, []any{k.ID, k.Name, k.CreatedAt, k.CreatedBy})
	}
	return view
}

// clientKeyRows describes each client key in one row of a two-column table.
func clientKeyRows(keys []wire.ClientKey) (rows table) {
	for _, k := range keys {
		rows = append(rows, []any{"client key", fmt.Sprintf("%s, created %s, valid until removed",
			strings.TrimSpace(k.ID+" "+k.Name), k.CreatedAt)})
	}
	return rows
}

func currentApplicationView(me wire.CurrentApplicationResponse) table {
	p := me.Application
	view := table{
		{"application", p.Name}, {"id", p.ID}, {"environment", p.Environment}, {"tenant", me.Tenant},
		{"tenant id", p.TenantID}, {"credential", me.CredentialID},
	}
	return append(view, grantRows(&p)...)
}
