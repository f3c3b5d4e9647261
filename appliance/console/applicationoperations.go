package console

import (
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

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

// keepKeysField is the option of every form that revokes the credentials of applications.
var keepKeysField = field{
	Name: "keep_keys", Label: "Keep client certificates and self-managed keys", Kind: checkboxField,
	Help: "Otherwise, their clients, including KMIP clients, stop working until they have a new key.",
}

var applicationOperations = []*operation{
	{
		name: "create-application", permission: rbac.CreateApplication,
		label: "Create application", title: "Create application",
		command:   "cryptoserve app create NAME --grant CONTEXT --out-dir DIR",
		returnURL: applicationsURL,
		fields: func(v *request, _ string) ([]field, error) {
			return []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true},
				{Name: "team", Label: "Team", Kind: textField},
				{Name: "environment", Label: "Environment", Kind: textField, Help: "For example, production or test."},
				{Name: "description", Label: "Description", Kind: textField},
				v.pickers(field{
					Name: "contexts", Label: "Contexts", Aliases: []string{"grants"},
					Help: "The application may encrypt and decrypt in these contexts.",
				}, pickContext),
				{Name: "keyless", Label: "Create no credential file; use only workload bindings", Kind: checkboxField},
			}, nil
		},
		run: createApplication,
	},
	editApplicationOperation, grantOperation, grantBudgetOperation, signingGrantOperation, revokeGrantOperation,
	rotateTokensOperation, createCredentialFileOperation, addClientKeyOperation, removeClientKeyOperation,
	issueOpaqueTokenOperation, revokeOpaqueTokenOperation,
	{
		name: "revoke-tokens", permission: rbac.RevokeTokens, planName: "token.revoke-all",
		label: "Revoke all credentials", title: "Revoke all credentials of {}",
		command:    "cryptoserve app revoke {}",
		targetName: applicationName, returnURL: applicationURL,
		fields: func(*request, string) ([]field, error) { return []field{keepKeysField}, nil },
		run: func(v *request, id string, f formValues) (outcome, error) {
			keep := f.checked(keepKeysField.Name)
			err := v.api.RevokeCredentials(v.ctx, id, wire.RevokeTokensRequest{KeepKeys: keep})
			if keep {
				return done("The application's credentials were revoked, except for a client certificate or self-managed key."), err
			}
			return done("The application's credentials were revoked on all nodes."), err
		},
	},
	{
		name: "disable-application", permission: rbac.DisableApplication, planName: "application.disable",
		label: "Disable", title: "Disable application {}",
		command:    "cryptoserve app disable {}",
		targetName: applicationName, returnURL: applicationURL,
		run: func(v *request, id string, _ formValues) (outcome, error) {
			a, err := v.api.DisableApplication(v.ctx, id)
			return done("The application %s was disabled. Its requests are denied until you enable it.", a.Name), err
		},
	},
	{
		name: "enable-application", permission: rbac.EnableApplication,
		label: "Enable", title: "Enable application {}",
		command:    "cryptoserve app enable {}",
		targetName: applicationName, returnURL: applicationURL,
		run: func(v *request, id string, _ formValues) (outcome, error) {
			a, err := v.api.EnableApplication(v.ctx, id)
			return done("The application %s was enabled.", a.Name), err
		},
	},
	{
		name: "delete-application", permission: rbac.DeleteApplication, planName: "application.delete",
		label: "Delete", title: "Delete application {}",
		command:    "cryptoserve app delete {} --yes",
		targetName: applicationName, returnURL: applicationURL,
		run: func(v *request, id string, _ formValues) (outcome, error) {
			name, err := applicationName(v, id)
			if err != nil {
				return outcome{}, err
			}
			return done("The application %s was deleted.", name).at(applicationsURL("")), v.api.DeleteApplication(v.ctx, id)
		},
	},
	incidentOperation("contain-application", rbac.ContainApplication, "Report compromise", "Revoke the compromised credentials of {}",
		"cryptoserve incident application {}", applicationName, applicationURL,
		[]field{{Name: "disable", Label: "Also disable the application", Kind: checkboxField}, keepKeysField},
		func(v *request, id, plan string, f formValues) (wire.IncidentPlan, error) {
			return v.api.ContainApplication(v.ctx, wire.ApplicationIncident{
				Application: id, Disable: f.checked("disable"), KeepKeys: f.checked(keepKeysField.Name), Plan: plan,
			})
		}),
}

func applicationsURL(string) string { return pageURL("applications") }

func createApplication(v *request, _ string, f formValues) (outcome, error) {
	in := wire.CreateApplicationRequest{
		Name: f.text("name"), Team: f.text("team"), Environment: f.text("environment"), Description: f.text("description"),
		Keyless: f.checked("keyless"),
	}
	for _, c := range f.names("contexts") {
		in.Grants = append(in.Grants, wire.Grant{Context: c, Encrypt: true, Decrypt: true})
	}
	defer v.console.names.Invalidate(v.user.TenantID)

	var made wire.IssuedApplication
	create := func(key *wire.NewClientKey) (_ wire.IssuedApplication, err error) {
		in.ClientKey = key
		made, err = v.api.CreateApplication(v.ctx, in)
		return made, err
	}

	var issued outcome
	var err error
	if in.Keyless {
		_, err = create(nil)
		issued = issued.showing(issuedTokenSections(&made)...)
	} else {
		issued, err = issueCredentialFile(v, "console", create)
	}

	a := &made.Application
	return done("Application created: %s", a.Name).showing(issued.sections...).at(applicationURL(a.ID)), err
}
