package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) tenantCommand() *cobra.Command {
	return groupCommand("tenant", "Make, disable and delete tenants, as an operator", []*cobra.Command{
		configureList(a, &cobra.Command{
			Use: "list", Short: "List all tenants", Long: ", in order of id.", Example: "  cryptoserve tenant list --output json",
		}, true, (*client.Client).AllTenants, []any{"NAME", "ID", "STATUS", "CREATED", "DELETED AT"}, func(t wire.Tenant) []any {
			return []any{t.Name, t.ID, t.Status, t.CreatedAt, t.DeleteAt}
		}),
		a.tenantCreateCommand(),
		a.tenantInviteCommand(),
		a.requireConfirmation("tenant.disable", false, targetFromArg, &cobra.Command{
			Use: "disable TENANT", Short: "Take every right of the users and applications of a tenant",
			Long:    ", named by its name or id.\nNothing is lost: 'cryptoserve tenant enable' gives all of it back.",
			Example: "  cryptoserve tenant disable acme", RunE: printResultOfArg(a, (*client.Client).DisableTenant, tenantView),
		}),
		{
			Use: "enable TENANT", Short: "Give a disabled tenant its rights back",
			Long:    ", named by its name or id.\nA tenant that waits for its deletion must be restored first.",
			Example: "  cryptoserve tenant enable acme", RunE: printResultOfArg(a, (*client.Client).EnableTenant, tenantView),
		},
		a.tenantDeleteCommand(),
		{
			Use: "restore TENANT", Short: "Take the deletion of a tenant back",
			Long:    ", named by its name or id.\nThe tenant stays disabled until 'cryptoserve tenant enable'.",
			Example: "  cryptoserve tenant restore acme", RunE: printResultOfArg(a, (*client.Client).RestoreTenant, tenantView),
		},
	})
}

func tenantView(t wire.Tenant) table {
	return table{{"name", t.Name}, {"id", t.ID}, {"status", t.Status}, {"created", t.CreatedAt}}.addIfSet("deleted at", t.DeleteAt)
}

func invitationView(t wire.InvitedTenant) table {
	return append(tenantView(t.Tenant), []any{"invitation code", t.InvitationCode}, []any{"good until", t.InvitationExpiresAt})
}

const ownerHelp = "`address` of whom the code is for"

func (a *app) tenantCreateCommand() *cobra.Command {
	var req wire.CreateTenantRequest
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Make a tenant and invite its first owner",
		Long: `Make a tenant and print the code that lets its first owner in. The code is good once, for
seven days, and is not shown again.`,
		Example: "  cryptoserve tenant create acme --owner-email owner@acme.example",
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Name = args[0]
			return callAndPrint(cmd.Context(), a, withArg((*client.Client).CreateTenant, req), invitationView)
		},
	}
	cmd.Flags().StringVar(&req.OwnerEmail, "owner-email", "", ownerHelp)
	return cmd
}

func (a *app) tenantInviteCommand() *cobra.Command {
	var req wire.InviteOwnerRequest
	cmd := &cobra.Command{
		Use: "invite TENANT", Short: "Invite the first owner of a tenant once more",
		Long: `Print another code for the first owner of a tenant, named by its name or id. A tenant that
has an owner invites by itself.`,
		Example: "  cryptoserve tenant invite acme",
		RunE: func(cmd *cobra.Command, args []string) error {
			return callAndPrint(cmd.Context(), a, withArgs((*client.Client).InviteOwner, args[0], req), invitationView)
		},
	}
	cmd.Flags().StringVar(&req.OwnerEmail, "owner-email", "", ownerHelp)
	return cmd
}

func (a *app) tenantDeleteCommand() *cobra.Command {
	var req wire.DeleteTenantRequest
	var days uint32
	cmd := &cobra.Command{
		Use: "delete TENANT --yes", Short: "Disable a tenant and have it deleted after a waiting period",
		Long: `Disable a tenant, named by its name or id, and have it deleted with all its keys after 30
days or --wait-days. What its keys have encrypted cannot be read by anybody then. Until the
end of the waiting period 'cryptoserve tenant restore' takes it back. Where the tenant wants
approval, a request for it is printed and nothing changes yet.`,
		Example: "  cryptoserve tenant delete acme --yes --reason 'the contract has ended'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("wait-days") {
				req.WaitDays = &days
			}
			return callWithApproval(cmd.Context(), a, withArgs((*client.Client).DeleteTenant, args[0], req), tenantView)
		},
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "why, as `text`")
	cmd.Flags().Uint32Var(&days, "wait-days", 0, "length of the waiting period in `days` (default 30)")
	return a.requireConfirmation("tenant.delete", true, targetFromArg, cmd)
}
