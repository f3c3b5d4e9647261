package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// userOperation returns an operation without form fields that acts on one user.
func userOperation(name string, needs rbac.Action, takes, label, title, command, done string, do func(v *request, id string) error) *operation {
	return &operation{
		name: name, permission: needs, planName: takes, label: label, title: title, command: command, notice: done, targetName: userName, returnURL: userURL,
		run: func(v *request, id string, _ formValues) (outcome, error) { return outcome{}, do(v, id) },
	}
}

var userOperations = []*operation{
	createServiceUserOperation, issueCredentialOperation, revokeCredentialOperation,
	{
		name: "invite-user", permission: rbac.CreateInvitation, label: "Invite user", title: "Invite a user", button: "Create invitation",
		command: "cryptoserve invitation create --role ROLE", returnURL: func(string) string { return pageURL("users") }, notice: "Invitation created",
		fields: func(v *request, _ string) ([]field, error) {
			return []field{
				{Name: "email", Label: "Email", Kind: "email", Help: "If set, accepting the invitation " +
					"through single sign-on requires an account with this email address."},
				{Name: "roles", Label: "Roles", Kind: multiSelectField, Choices: roleChoices(v, nil)},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			made, err := v.api.CreateInvitation(v.ctx, wire.CreateInvitationRequest{Email: f.text("email"), Roles: f.Values["roles"]})
			warning := restrictionSections(v.user.User.InviteeRestriction())
			return outcome{sections: append(warning, invitationSections(v, made.Code, made.ExpiresAt)...)}, err
		},
	},
	{
		name: "uninvite-user", permission: rbac.DropInvitation, label: "Revoke", title: "Revoke invitation", command: "cryptoserve invitation drop {}",
		returnURL: func(string) string { return pageURL("users") }, notice: "The invitation was revoked.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return outcome{}, v.api.DropInvitation(v.ctx, id)
		},
	},
	{
		name: "user-roles", permission: rbac.ChangeRoles, label: "Edit roles", title: "Edit the roles of {}", button: "Save", targetName: userName, returnURL: userURL,
		command: "cryptoserve user roles {} ROLE...", notice: "The roles were saved and apply on all nodes.",
		fields: func(v *request, id string) ([]field, error) {
			u, err := editedUser(v, id)
			if err != nil {
				return nil, err
			}
			return []field{{Name: "roles", Label: "Roles", Kind: multiSelectField, Choices: roleChoices(v, u.Roles)}}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			u, err := editedUser(v, id)
			if err != nil {
				return outcome{}, err
			}

			_, err = v.api.SetUserRoles(v.ctx, id, wire.RolesRequest{Roles: f.Values["roles"], PreviousRoles: u.Roles})
			if err != nil {
				return outcome{}, err
			}
			return outcome{sections: unmetRuleSections(v)}, nil
		},
	},
	{
		name: "reset-password", permission: rbac.ResetPassword, label: "Reset password", title: "Reset the password of {}", planName: "user.password-reset", targetName: userName, returnURL: userURL,
		command: "cryptoserve user reset-password {}", notice: "The password was reset, and the user's passkeys and sessions were revoked.",
		fields: func(*request, string) ([]field, error) {
			return []field{{Name: "password", Label: "New password", Kind: passwordField, Required: true, Autocomplete: "new-password", Help: "At least 12 characters. The user changes it after signing in."}}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			if err := v.api.ResetPassword(v.ctx, id, wire.PasswordRequest{Password: f.Get("password")}); err != nil {
				return outcome{}, err
			}
			return outcome{sections: newCredentialSections(v, id)}, nil
		},
	},
	userOperation("end-user-sessions", rbac.EndUserSessions, "user.sessions-end", "Revoke sessions", "Revoke all sessions of {}", "cryptoserve user end-sessions {}",
		"The user's sessions were revoked.", func(v *request, id string) error { return v.api.EndUserSessions(v.ctx, id) }),
	userOperation("disable-user", rbac.DisableUser, "user.disable", "Disable", "Disable user {}", "cryptoserve user disable {}", "The user was disabled and cannot sign in.",
		func(v *request, id string) error { _, err := v.api.DisableUser(v.ctx, id); return err }),
	userOperation("enable-user", rbac.EnableUser, "", "Enable", "Enable user {}", "cryptoserve user enable {}", "The user was enabled.",
		func(v *request, id string) error { _, err := v.api.EnableUser(v.ctx, id); return err }),
	{
		name: "delete-user", permission: rbac.DeleteUser, label: "Delete", title: "Delete user {}", planName: "user.delete", targetName: userName, command: "cryptoserve user delete {} --yes",
		returnURL: func(string) string { return pageURL("users") }, notice: "The user was deleted.",
		fields: func(v *request, id string) ([]field, error) {
			u, err := v.api.User(v.ctx, id)
			if err != nil || u.Issuer == "" || u.Departed {
				return nil, err
			}
			return []field{forceField("the identity provider could admit the user again")}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			if f.forced() {
				return outcome{}, v.api.DeleteUserWith(v.ctx, id, wire.DeleteUserRequest{Force: true})
			}
			return outcome{}, v.api.DeleteUser(v.ctx, id)
		},
	},
	incidentOperation("contain-person", rbac.ContainUser, "Report lost device or offboard", "Revoke the credentials of {}", "cryptoserve incident person {}",
		userName, userURL, []field{
			{Name: "left", Label: "Offboard: also disable the user", Kind: checkboxField},
			{
				Name: "applications", Label: "Revoke the credentials of applications that the user created", Kind: checkboxField,
				Help: "This also revokes the application credentials and static issuer keys that the user issued.",
			},
			keepKeysField,
		},
		func(v *request, id, plan string, f formValues) (wire.IncidentPlan, error) {
			revoke := f.checked("applications")
			return v.api.ContainPerson(v.ctx, wire.PersonIncident{
				User: id, Left: f.checked("left"), RevokeApplications: revoke, KeepKeys: revoke && f.checked(keepKeysField.Name), Plan: plan,
			})
		}),
}
