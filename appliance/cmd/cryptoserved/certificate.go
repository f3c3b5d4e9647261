package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/appliance"
)

// certificateCommand groups the commands for API certificates issued by an external CA.
func certificateCommand() *cobra.Command {
	c := &cobra.Command{Use: "certificate", Short: "Manage an API certificate from an external CA"}
	c.AddCommand(certificateRequestCommand(), certificateInstallCommand())
	return c
}

func certificateRequestCommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "request --config FILE",
		Short: "Print a certificate signing request",
		Long: `Print a PEM-encoded PKCS#10 certificate signing request for the names in the configuration
file. The private key stays in this node's HSM, so each node needs its own certificate.
The node can be running. The same request can be reused for every renewal.`,
		Example: "  cryptoserved certificate request --config /etc/cryptoserve/config.yaml > node-1.csr",
	}, func(c *cobra.Command, config appliance.Config) error {
		return appliance.WriteRequest(config, c.OutOrStdout(), c.ErrOrStderr())
	})
}

func certificateInstallCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "install --config FILE CERTIFICATE",
		Short: "Install an API certificate from an external CA",
		Long: `Validate and install the certificate issued for this node's signing request. CERTIFICATE
is a PEM file that includes any intermediate certificates. A running node loads it within
seconds, without a restart. An invalid certificate is rejected, and the previous one stays
in use. Run this command as the service account.`,
		Example: "  cryptoserved certificate install --config /etc/cryptoserve/config.yaml node-1.pem",
		Args:    exactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, _, err := loadConfigAndLog(c, file)
			if err != nil {
				return err
			}
			return appliance.InstallCertificate(config, args[0], c.OutOrStdout())
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration `FILE`")
	return c
}
