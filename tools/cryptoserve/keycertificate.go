package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/keycert"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

func (a *app) keyCertificateCommand() *cobra.Command {
	return groupCommand("certificate", "Request and store certificates for signing keys", []*cobra.Command{
		a.certificateRequestCommand(), a.certificateStoreCommand(), a.certificateListCommand(),
		{
			Use: "delete OBJECT", Short: "Delete a stored certificate",
			Long: `Delete a stored certificate by its object ID. Clients that read it from the appliance no
longer find it. This neither revokes the certificate nor stops its key version from
signing; see 'key withdraw'.`,
			Example: "  cryptoserve key certificate delete cert_0123456789abcdef",
			RunE: func(cmd *cobra.Command, args []string) error {
				if !strings.HasPrefix(args[0], "cert_") { // the route also deletes an application's keys
					return commandUsageError(cmd, "OBJECT must be a certificate's object ID, which starts with cert_")
				}
				request := withArg(withoutResult((*client.Client).DeleteSigningObject), args[0])
				return callAndPrint(cmd.Context(), a, request, printDone("deleted"))
			},
		},
	})
}

func (a *app) certificateRequestCommand() *cobra.Command {
	var o resultOption
	var req wire.CertificateRequestRequest
	cmd := &cobra.Command{
		Use: "request KEY --subject DN", Short: "Create a certificate signing request",
		Long: `Create a certificate signing request in PEM for the active version of an RSA, ECDSA or
Ed25519 key. Send it to your CA, then run 'key certificate store'.`,
		Example: "  cryptoserve key certificate request web --subject CN=shop --name shop.example.org -o web.csr",
		RunE: func(cmd *cobra.Command, args []string) error {
			o.raw = true
			return callAndWrite(cmd.Context(), a, &o, withArgs((*client.Client).CreateCertificateRequest, args[0], req),
				func(r wire.CertificateRequestResponse) ([]byte, []string) { return []byte(r.PEM), nil })
		},
	}
	o.registerOut(cmd)
	cmd.Flags().StringVar(&req.Subject, "subject", "", "the subject's `DN`, such as CN=shop,O=Example (required)")
	cmd.Flags().StringArrayVar(&req.Names, "name", nil, "subject alternative `name`: a DNS name, IP address, email "+
		"address or URI (repeatable)")
	markRequired(cmd, "subject")
	return cmd
}

func (a *app) certificateStoreCommand() *cobra.Command {
	var password string
	parse := func(data []byte) ([]*x509.Certificate, error) {
		return certfile.Certificates(data, passwordFile(password))
	}
	cmd := &cobra.Command{
		Use: "store KEY FILE", Short: "Store a key's certificate and its issuers",
		Long: `Store the certificate of a key version and its issuers. FILE holds them in any order, as
PEM, DER, PKCS#7 or PKCS#12. A private key in FILE is never sent. The certificate replaces
the one that this command stored for the same version.

A version that gets a certificate while it is active becomes certified: after a rotation,
it keeps signing for clients that select it, until you run 'key withdraw'.`,
		Example: "  cryptoserve key certificate store web chain.pem",
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := readFile("certificate", args[1], caFileBytes)
			if err != nil {
				return err
			}
			defer clear(data)
			text, skipped, err := keycert.Chain(data, parse)
			if err != nil {
				return fmt.Errorf("failed to read the certificate from %s: %w", args[1], err)
			}
			for _, description := range skipped {
				a.note("warning: skipped %s", description)
			}
			req := wire.StoreCertificateChainRequest{PEM: text}
			return callAndPrint(cmd.Context(), a, withArgs((*client.Client).StoreCertificateChain, args[0], req), keyView)
		},
	}
	cmd.Flags().StringVar(&password, "pkcs12-password-file", "", "`file` with the password of a PKCS#12 file")
	return cmd
}

// listedCertificate is an entry of 'key certificate list'.
type listedCertificate struct {
	wire.KeyCertificate
	Label  string `json:"label"`
	Status string `json:"status"`
}

func (a *app) certificateListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list CONTEXT", Short: "List a context's certificates",
		Long: `List the certificates stored in a context, including issuers. A certificate "expires soon"
in its last 30 days, or in the last third of a shorter lifetime. The status depends only on
its dates, not on the state of its key.`,
		Example: "  cryptoserve key certificate list general",
	}
	all := func(c *client.Client, ctx context.Context, p *client.Page) iter.Seq2[listedCertificate, error] {
		return func(yield func(listedCertificate, error) bool) {
			for o, err := range c.AllSigningObjects(ctx, cmd.Flags().Arg(0), keycert.Filter, p) {
				described := keycert.Describe(&o)
				if !yield(listedCertificate{described, o.Label, keycert.Status(&described, time.Now())}, err) {
					return
				}
			}
		}
	}
	return configureList(a, cmd, false, all, []any{"OBJECT", "LABEL", "SUBJECT", "ISSUER", "EXPIRES", "STATUS"},
		func(c listedCertificate) []any {
			return []any{c.ObjectID, c.Label, c.Subject, c.Issuer, c.NotAfter, c.Status}
		})
}

func certificateRows(list []wire.KeyCertificate) (rows table) {
	for _, c := range list {
		rows = append(rows, []any{
			"certificate",
			fmt.Sprintf("%s, not after %s (%s), %s", c.ObjectID, c.NotAfter, keycert.Status(&c, time.Now()), c.Subject),
		})
	}
	return rows
}

// labeledVersion is a key version with the PKCS#11 label of its key, if an application generated that.
type labeledVersion struct {
	wire.Version
	KeyLabel string `json:"key_label,omitempty"`
}

// labeledVersionsView adds the label before the usability, because scripts read the columns by position.
func labeledVersionsView(list []labeledVersion) table {
	versions := make([]wire.Version, len(list))
	for i := range list {
		versions[i] = list[i].Version
	}

	view := versionsView(versions)
	usabilityColumn := len(view[0]) - 1
	view[0] = slices.Insert(view[0], usabilityColumn, "KEY LABEL")
	for i := range list {
		view[i+1] = slices.Insert(view[i+1], usabilityColumn, any(cmp.Or(list[i].KeyLabel, "-")))
	}
	return view
}

// mayBeCertified includes deactivated versions, because a key's summary does not mark those that await destruction.
func mayBeCertified(v wire.KeyVersion) bool { return v.Certified || v.State == "deactivated" }

// certifiedVersions returns the certified versions of all keys, or only of a key or of a context's keys.
func certifiedVersions(c *client.Client, ctx context.Context, contextName, key string) (_ []labeledVersion, err error) {
	// A misspelled name must not look like a key without certified versions.
	if key != "" {
		_, err = c.Key(ctx, key)
	} else if contextName != "" {
		_, err = c.Context(ctx, contextName)
	}
	if err != nil {
		return nil, err
	}
	list := []labeledVersion{}
	for k, err := range c.AllKeys(ctx, &client.Page{Prefix: key}) {
		if err != nil {
			return nil, err
		}

		selected := (key == "" || k.Name == key) && (contextName == "" || k.Context == contextName)
		if !selected || k.Purpose != "sign" || !slices.ContainsFunc(k.Versions, mayBeCertified) {
			continue
		}

		versions, err := c.KeyVersions(ctx, k.Name)
		if err != nil {
			return nil, err
		}
		for _, v := range versions {
			if v.Certified {
				list = append(list, labeledVersion{v, k.Label})
			}
		}
	}
	return list, nil
}
