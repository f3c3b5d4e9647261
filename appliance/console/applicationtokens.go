package console

import (
	"errors"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/sys/certfile"
)

var rotateTokensOperation = &operation{
	name: "rotate-tokens", permission: rbac.RotateTokens, planName: "token.rotate",
	label: "Rotate tokens", title: "Rotate the signing key and tokens of {}",
	command:    "cryptoserve app rotate {}",
	targetName: applicationName, returnURL: applicationURL,
	fields: func(v *request, id string) ([]field, error) {
		a, err := v.api.Application(v.ctx, id)
		if a.KeptHere {
			return []field{keepClientKeysField}, err
		}
		return append([]field{keepClientKeysField}, ownKeyFields...), err
	},
	run: func(v *request, id string, f formValues) (outcome, error) {
		if err := f.rejectPrivateKeys("public_key", "client_certificate", "proof"); err != nil {
			return outcome{}, err
		}

		keep := f.checked(keepClientKeysField.Name)
		key := wire.ApplicationKey{PublicKey: f.text("public_key"), ClientCertificate: f.text("client_certificate"), Proof: f.text("proof")}
		made, err := v.api.RotateCredentials(v.ctx, id, wire.RotateTokensRequest{ApplicationKey: key, KeepClientKeys: keep})

		a := &made.Application
		result := done("Previous tokens and client keys were revoked. %s has a new key.", a.Name)
		if keep {
			result = done("Previous access and refresh tokens were revoked. %s has a new key, and keeps %s.",
				a.Name, plural(len(a.ClientKeys), "client key"))
		}
		return result.showing(issuedTokenSections(&made)...), err
	},
}

var keepClientKeysField = field{
	Name: "keep_client_keys", Label: "Keep client keys and opaque tokens", Kind: checkboxField,
	Help: "Clients that use a credential file or an opaque token then keep working.",
}

// ownKeyFields take the next key of an application whose private key the appliance does not hold.
var ownKeyFields = []field{
	{
		Name: "public_key", Label: "New public key", Kind: textareaField,
		Help: "The appliance holds no key for this application, so enter an Ed25519 public key, a certificate, or both. " +
			"They replace both the current key and the current certificate.",
	},
	{
		Name: "client_certificate", Label: "New client certificate", Kind: textareaField,
		Help: "To have one issued to a KMIP client, use “Renew” on the page of KMIP clients instead.",
	},
	{
		Name: "proof", Label: "Proof of possession", Kind: textareaField,
		Help: "Required on a multi-tenant appliance: a signing request by each key with the subject O=TENANT, CN=NAME.",
	},
}

// rejectPrivateKeys returns an error if one of the fields contains a private key. It clears all such fields, so that the
// rejected form does not repeat them.
func (f formValues) rejectPrivateKeys(names ...string) (err error) {
	for _, name := range names {
		if certfile.HasPrivateKey([]byte(f.Get(name))) {
			f.Del(name)
			err = errors.Join(err, &fieldError{name, "must not contain a private key"})
		}
	}
	return err
}

// issuedTokenSections displays newly issued tokens, which cannot be retrieved later.
func issuedTokenSections(i *wire.IssuedApplication) []section {
	if len(i.Application.PublicKey) == 0 && i.Application.CertificateKey == "" {
		return []section{{Text: []string{"The application has no credentials. Add a workload binding to use it."}}}
	}
	if i.AccessToken == "" {
		return []section{{Text: []string{"No tokens were issued, because the application authenticates " +
			"with a private key that it manages."}}}
	}
	return []section{
		credentialFileSection(i.Application.ID),
		{
			Text: []string{"A client that calls the REST API directly can use these tokens, which are shown only " +
				"once. It sends the access token as a bearer token, and posts the refresh token to " +
				"/api/v1/auth/refresh to get new tokens."},
			Code: &code{Label: "Refresh token, expires " + timeCell(i.RefreshExpiresAt).Text, Text: i.RefreshToken},
		},
		{Code: &code{Label: "Access token, expires " + timeCell(i.ExpiresAt).Text, Text: i.AccessToken}},
	}
}
