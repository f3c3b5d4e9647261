package main

import (
	"cmp"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) tenantCommand() *cobra.Command {
	return groupCommand("tenant", "Manage tenants (operators only)", []*cobra.Command{
		configureList(a, &cobra.Command{
			Use: "list", Short: "List all tenants", Long: `List all tenants, sorted by ID.`, Example: "  cryptoserve tenant list --output json",
		}, true, (*client.Client).AllTenants, []any{"NAME", "ID", "STATUS", "CREATED", "DELETE AT"}, func(t wire.Tenant) []any {
			return []any{t.Name, t.ID, t.Status, t.CreatedAt, cmp.Or(t.DeleteAt, requestedDeletion(t))}
		}),
		a.tenantCreateCommand(),
		a.tenantInviteCommand(),
		a.requireConfirmation("tenant.disable", false, targetFromArg, &cobra.Command{
			Use: "disable TENANT", Short: "Disable a tenant",
			Long: `Deny all requests from a tenant's users and applications until you run
'cryptoserve tenant enable TENANT'. Nothing is deleted. TENANT is a name or ID.`,
			Example: "  cryptoserve tenant disable acme", RunE: printResultOfArg(a, (*client.Client).DisableTenant, tenantView),
		}),
		{
			Use: "enable TENANT", Short: "Enable a disabled tenant",
			Long: `Enable a disabled tenant, given by name or ID. A tenant that is scheduled for deletion
must be restored first.`,
			Example: "  cryptoserve tenant enable acme", RunE: printResultOfArg(a, (*client.Client).EnableTenant, tenantView),
		},
		a.tenantDeleteCommand(),
		{
			Use: "restore TENANT", Short: "Cancel a tenant's scheduled deletion",
			Long: `Cancel the scheduled deletion of a tenant, given by name or ID. The tenant stays disabled
until you run 'cryptoserve tenant enable TENANT'.`,
			Example: "  cryptoserve tenant restore acme", RunE: printResultOfArg(a, (*client.Client).RestoreTenant, tenantView),
		},
	})
}

func tenantView(t wire.Tenant) table {
	return table{{"name", t.Name}, {"id", t.ID}, {"status", t.Status}, {"created", t.CreatedAt}}.
		addIfSet("delete at", cmp.Or(t.DeleteAt, requestedDeletion(t)))
}

// requestedDeletion describes the pending request to delete a tenant, or returns "".
func requestedDeletion(t wire.Tenant) string {
	if t.DeletionRequest == nil {
		return ""
	}
	return "awaits approval (" + t.DeletionRequest.ID + ")"
}

func invitationView(t wire.InvitedTenant) table {
	return append(tenantView(t.Tenant), []any{"invitation code", t.InvitationCode}, []any{"invitation expires", t.InvitationExpiresAt})
}

const ownerHelp = "email `address` of the invited owner"

func (a *app) tenantCreateCommand() *cobra.Command {
	var req wire.CreateTenantRequest
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a tenant and invite its first owner",
		Long: `Create a tenant and print an invitation code for its first owner. The code is single-use,
valid for seven days and shown only once.`,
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
		Use: "invite TENANT", Short: "Create a new invitation for a tenant's first owner",
		Long: `Print a new invitation code for the first owner of a tenant, given by name or ID. Once the
tenant has an owner, further invitations are created within the tenant.`,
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
		Use: "delete TENANT --yes", Short: "Schedule a tenant for deletion",
		Long: `Disable a tenant, given by name or ID, and delete it with all of its keys after a waiting
period. Its encrypted data is then unrecoverable. Until then, 'cryptoserve tenant restore'
cancels the deletion. If the tenant's settings require approval, the command prints the
approval request, and nothing changes until it is approved.

Earlier backups keep the tenant's keys and secrets; see security/keys.md in the manual.`,
		Example: "  cryptoserve tenant delete acme --yes --reason 'the contract has ended'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("wait-days") {
				req.WaitDays = &days
			}
			return callWithApproval(cmd.Context(), a, withArgs((*client.Client).DeleteTenant, args[0], req), tenantView)
		},
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "`text` stating the reason")
	cmd.Flags().Uint32Var(&days, "wait-days", 0, "length of the waiting period in `days` (default 30)")
	return a.requireConfirmation("tenant.delete", true, targetFromArg, cmd)
}
