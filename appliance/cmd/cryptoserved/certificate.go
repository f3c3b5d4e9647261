package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/appliance"
)

// certificateCommand groups the commands for API certificates issued by an external CA.
func certificateCommand() *cobra.Command {
	c := &cobra.Command{Use: "certificate", Short: "Have your company's CA issue the certificate that clients see"}
	c.AddCommand(certificateRequestCommand(), certificateInstallCommand())
	return c
}

func certificateRequestCommand() *cobra.Command {
	return withConfig(&cobra.Command{
		Use:   "request --config FILE",
		Short: "Print the request for a certificate of your company's CA",
		Long: `Print the request (PKCS#10, in PEM) for a certificate with the names of the config file. Its key was made in the token of this node and
stays there, so each node needs a certificate of its own. The node may run. The same request serves for every renewal.`,
		Example: "  cryptoserved certificate request --config /etc/cryptoserve/config.yaml > node-1.csr",
	}, func(c *cobra.Command, config appliance.Config) error {
		return appliance.WriteRequest(config, c.OutOrStdout(), c.ErrOrStderr())
	})
}

func certificateInstallCommand() *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "install --config FILE CERTIFICATE",
		Short: "Show clients a certificate that your company's CA has issued",
		Long: `Check the certificate that a CA has issued for the request of this node, and put it in place. The file CERTIFICATE has it in PEM,
with the intermediate certificates. A node that runs takes it within seconds, without a restart; one that cannot be used is refused, and the
one before goes on. Run it as the user of the node.`,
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
	c.Flags().StringVar(&file, "config", "", "the config `FILE`")
	return c
}
