package main

import (
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) allowProviderCommand() *cobra.Command {
	var reason string
	var remove bool
	cmd := &cobra.Command{
		Use: "allow-provider PROVIDER-ID", Short: "Let operators configure a provider for the tenant",
		Long: `Consent to a login provider or workload issuer that an operator wants to configure. Its ID
has the form NAME/HOSTS/ROLES/DIGEST, and changes with its servers, CA or role mapping.
Whoever controls those servers can log in with those roles, and as any of their users.`,
		Example: "  cryptoserve settings allow-provider PROVIDER-ID",
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := call(cmd.Context(), a, (*client.Client).Settings)
			if err != nil {
				return err
			}
			if remove && !slices.Contains(s.AllowedProviders, args[0]) {
				return commandUsageError(cmd, "this ID is not allowed; 'cryptoserve settings show' lists those that are")
			}
			others := append([]string{}, s.AllowedProviders...) // not nil, which would keep the stored list
			s.AllowedProviders = slices.DeleteFunc(others, func(id string) bool { return id == args[0] })
			if s.Providers = nil; !remove {
				s.AllowedProviders = append(s.AllowedProviders, args[0])
			}
			req := wire.ChangeSettingsRequest{Settings: s, Reason: reason}
			return callWithApproval(cmd.Context(), a, withArg((*client.Client).ChangeSettings, req), settingsView)
		},
	}
	cmd.Flags().StringVar(&reason, "reason", "", "`text` stating the reason, shown to approvers")
	cmd.Flags().BoolVar(&remove, "remove", false, "withdraw the consent, and end federated users' sessions")
	return cmd
}
