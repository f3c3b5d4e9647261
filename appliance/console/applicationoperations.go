package console

import (
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// applicationOperation returns an operation without form fields that acts on one application.
func applicationOperation(name string, needs rbac.Action, takes, label, title, command, done string, do func(v *request, id string) error) *operation {
	return &operation{
		name: name, permission: needs, planName: takes, label: label, title: title, command: command, notice: done, targetName: applicationName, returnURL: applicationURL,
		run: func(v *request, id string, _ formValues) (outcome, error) { return outcome{}, do(v, id) },
	}
}

// pickedApplication returns the ID of the application that a form field names. Text that is no application's name is
// returned unchanged, because it may be an ID.
func pickedApplication(v *request, f formValues, fieldName string) (string, error) {
	name := f.text(fieldName)
	if name == "" {
		return "", nil
	}
	id := name
	var matches []string
	for a, err := range v.api.AllApplications(v.ctx, &client.Page{Prefix: name}) {
		if err != nil {
			return "", err
		}
		if a.Name == name {
			id, matches = a.ID, append(matches, strings.TrimSpace(a.Environment+" "+a.ID))
		}
	}
	if len(matches) > 1 {
		return "", &fieldError{fieldName, "is ambiguous; enter one of these IDs: " + strings.Join(matches, ", ")}
	}
	return id, nil
}

// issuedTokenSections displays newly issued tokens, which cannot be retrieved later.
func issuedTokenSections(i *wire.IssuedApplication) []section {
	if len(i.Application.PublicKey) == 0 && i.Application.CertificateKey == "" {
		return []section{{Text: []string{"The application has no credentials. Add a workload binding to use it."}}}
	}
	if i.AccessToken == "" {
		return []section{{Text: []string{"No tokens were issued, because the application signs its own tokens " +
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

// keepKeysField is the option of every form that revokes the credentials of applications.
var keepKeysField = field{
	Name: "keep_keys", Label: "Keep client certificates and self-managed keys", Kind: checkboxField,
	Help: "Otherwise, their clients, including KMIP clients, stop working until they have a new key.",
}

var applicationOperations = []*operation{
	{
		name: "create-application", permission: rbac.CreateApplication, label: "Create application", title: "Create application", button: "Create application",
		command: "cryptoserve app create NAME --grant CONTEXT --out-dir DIR", returnURL: func(string) string { return pageURL("applications") }, notice: "Application created",
		fields: func(v *request, _ string) ([]field, error) {
			return []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true},
				{Name: "team", Label: "Team", Kind: textField},
				{Name: "environment", Label: "Environment", Kind: textField, Help: "For example, production or test."},
				{Name: "description", Label: "Description", Kind: textField},
				v.pickers(field{Name: "contexts", Label: "Contexts", Help: "The " +
					"application may encrypt and decrypt in these contexts."}, pickContext),
				{Name: "keyless", Label: "Create no credential file; use only workload bindings", Kind: checkboxField},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			in := wire.CreateApplicationRequest{
				Name: f.text("name"), Team: f.text("team"), Environment: f.text("environment"), Description: f.text("description"),
				Keyless: f.checked("keyless"),
			}
			for _, c := range f.names("contexts") {
				in.Grants = append(in.Grants, wire.Grant{Context: c, Encrypt: true, Decrypt: true})
			}
			defer v.console.names.Invalidate(v.user.TenantID)
			if !in.Keyless {
				return issueCredentialFile(v, "console", func(key *wire.NewClientKey) (wire.IssuedApplication, error) {
					in.ClientKey = key
					return v.api.CreateApplication(v.ctx, in)
				})
			}
			made, err := v.api.CreateApplication(v.ctx, in)
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: issuedTokenSections(&made), returnURL: applicationURL(made.Application.ID)}, nil
		},
	},
	editApplicationOperation, grantOperation, grantBudgetOperation, signingGrantOperation, revokeGrantOperation,
	{
		name: "rotate-tokens", permission: rbac.RotateTokens, label: "Rotate tokens", title: "Rotate the signing key and tokens of {}", planName: "token.rotate", targetName: applicationName,
		command: "cryptoserve app rotate {}", returnURL: applicationURL, notice: "Previous tokens and client keys were revoked",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			made, err := v.api.RotateTokens(v.ctx, id, wire.ApplicationKey{})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: issuedTokenSections(&made)}, nil
		},
	},
	createCredentialFileOperation, addClientKeyOperation, removeClientKeyOperation, issueOpaqueTokenOperation, revokeOpaqueTokenOperation,
	{
		name: "revoke-tokens", permission: rbac.RevokeTokens, label: "Revoke all credentials", title: "Revoke all credentials of {}",
		planName: "token.revoke-all", targetName: applicationName, command: "cryptoserve app revoke {}", returnURL: applicationURL,
		notice: "The application's credentials were revoked, except for any keys that you kept.",
		fields: func(*request, string) ([]field, error) { return []field{keepKeysField}, nil },
		run: func(v *request, id string, f formValues) (outcome, error) {
			return outcome{}, v.api.RevokeCredentials(v.ctx, id, wire.RevokeTokensRequest{KeepKeys: f.checked(keepKeysField.Name)})
		},
	},
	applicationOperation("disable-application", rbac.DisableApplication, "application.disable", "Disable", "Disable application {}", "cryptoserve app disable {}",
		"The application was disabled. Its requests are denied until you enable it.",
		func(v *request, id string) error { _, err := v.api.DisableApplication(v.ctx, id); return err }),
	applicationOperation("enable-application", rbac.EnableApplication, "", "Enable", "Enable application {}", "cryptoserve app enable {}",
		"The application was enabled.",
		func(v *request, id string) error { _, err := v.api.EnableApplication(v.ctx, id); return err }),
	{
		name: "delete-application", permission: rbac.DeleteApplication, label: "Delete", title: "Delete application {}", planName: "application.delete", targetName: applicationName,
		command: "cryptoserve app delete {} --yes", returnURL: func(string) string { return pageURL("applications") }, notice: "The application was deleted.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return outcome{}, v.api.DeleteApplication(v.ctx, id)
		},
	},
	incidentOperation("contain-application", rbac.ContainApplication, "Report compromise", "Revoke the compromised credentials of {}", "cryptoserve incident application {}",
		applicationName, applicationURL, []field{{Name: "disable", Label: "Also disable the application", Kind: checkboxField}, keepKeysField},
		func(v *request, id, plan string, f formValues) (wire.IncidentPlan, error) {
			return v.api.ContainApplication(v.ctx, wire.ApplicationIncident{
				Application: id, Disable: f.checked("disable"), KeepKeys: f.checked(keepKeysField.Name), Plan: plan,
			})
		}),
}
