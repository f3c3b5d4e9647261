package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/offline"
)

// certificateCommand groups the commands for API certificates issued by an external CA.
func certificateCommand() *cobra.Command {
	c := &cobra.Command{Use: "certificate", Short: "Manage an API certificate from an external CA"}
	c.AddCommand(certificateRequestCommand(), certificateInstallCommand())
	return c
}

func certificateRequestCommand() *cobra.Command {
	var o offline.RequestOptions
	c := withConfig(&cobra.Command{
		Use:   "request --config FILE",
		Short: "Print a certificate signing request",
		Long: `Print a PEM-encoded PKCS#10 certificate signing request for the names in the configuration
file. The private key stays in this node's HSM, so each node needs its own certificate.
The node can be running. The same request can be reused for every renewal.

Set tls.subject in the configuration file to add attributes such as O and C. The key in the
HSM is ECDSA P-256. If your CA requires another type, --key-type generates a software key.`,
		Example: "  cryptoserved certificate request --config /etc/cryptoserve/config.yaml > node-1.csr",
	}, func(c *cobra.Command, config config.Config) error {
		if (o.KeyType == "") != (o.KeyFile == "") {
			return usageError{errors.New("--key-type and --key-out must be used together")}
		}
		if o.KeyFile == "-" {
			return usageError{errors.New("--key-out cannot be standard output, which receives the request; name a file")}
		}
		return offline.WriteRequest(config, o, c.OutOrStdout(), c.ErrOrStderr())
	})
	c.Flags().StringVar(&o.KeyType, "key-type", "",
		"generate a software key of this `TYPE`: ecdsa-p256, ecdsa-p384, rsa-2048, rsa-3072 or rsa-4096")
	c.Flags().StringVar(&o.KeyFile, "key-out", "", "new `FILE` for the software key")
	return c
}

func certificateInstallCommand() *cobra.Command {
	var file string
	var o offline.InstallOptions
	c := &cobra.Command{
		Use:   "install --config FILE CERTIFICATE...",
		Short: "Install an API certificate from an external CA",
		Long: `Validate and install the certificate issued for this node's signing request. The
CERTIFICATE files hold the certificate and its intermediates in any order, as PEM, DER,
PKCS#7 or PKCS#12. A private key in them is stored in the data directory. A running node
loads the certificate within seconds. An invalid chain is rejected, and the previous
one stays in use. Run this command with sudo or as the service account.`,
		Example: "  cryptoserved certificate install --config /etc/cryptoserve/config.yaml node-1.pem",
		Args: func(c *cobra.Command, args []string) error {
			return exactArgs(max(len(args), 1))(c, args)
		},
		RunE: func(c *cobra.Command, args []string) error {
			config, _, err := loadConfigAndLog(c, file)
			if err != nil {
				return err
			}
			o.Files, o.Prompt = args, func() (string, error) { return promptPassword(c) }
			return offline.InstallCertificate(config, o, c.OutOrStdout())
		},
	}
	c.Flags().StringVar(&file, "config", "", "configuration `FILE`")
	c.Flags().StringVar(&o.CAFile, "ca", "", "verify the chain against the CAs in this `FILE`, as clients will")
	c.Flags().StringVar(&o.KeyFile, "key", "", "`FILE` with the private key, if it is not in the HSM")
	c.Flags().StringVar(&o.PasswordFile, "password-file", "", "`FILE` with the PKCS#12 password (default: prompt)")
	return c
}

// promptPassword reads a PKCS#12 password from the terminal.
func promptPassword(c *cobra.Command) (string, error) {
	in, ok := c.InOrStdin().(*os.File)
	if !ok || !term.IsTerminal(int(in.Fd())) { // #nosec G115 -- a descriptor
		return "", errors.New("the PKCS#12 file has a password; pass --password-file, or run the command in a terminal")
	}
	c.PrintErr("PKCS#12 password: ")
	defer c.PrintErrln()
	password, err := term.ReadPassword(int(in.Fd())) // #nosec G115 -- a descriptor
	defer clear(password)
	return string(password), err
}
