package console

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func accountPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Signed in", "Method", "Source address", "Last seen", "Expires", ""}}
	err := fillTable(v, t, v.api.AllSessions, func(s *wire.Session) []cell {
		row := []cell{timeCell(s.CreatedAt), text(s.Provider), text(s.Source), timeCell(s.LastSeenAt), timeCell(s.ExpiresAt), {}}
		if s.Current {
			row[5] = text("current session")
		} else {
			row[5].Buttons = v.buttons(s.ID, "end-session")
		}
		return row
	})
	if err != nil {
		return nil, err
	}
	passkeys, err := passkeySections(v)
	if err != nil {
		return nil, err
	}
	return &page{
		Title: "Account", Alert: v.initialPasswordAlert(), Buttons: v.buttons("", "change-password", "approve-sign-in"),
		Sections: slices.Concat([]section{{Facts: []fact{
			{"Name", text(v.user.User.Name)}, {"Tenant", text(v.user.Tenant)}, {"Roles", listCell(v.user.User.Roles, "none")},
		}}}, passkeys, []section{
			{Title: "Sessions", Table: t}, {Title: "Permissions", Table: roleActionsTable(v.user.Actions)},
		}),
	}, nil
}

func accountURL(string) string { return pageURL("account") }

func changePasswordLink() link {
	return link{Text: "Change password", URL: (&operation{name: "change-password"}).url("")}
}

// passwordRedirect returns the page at which a user changes their password, or "" if the request is for that page.
func (v *request) passwordRedirect() string {
	page := changePasswordLink().URL
	if v.r.URL.Path == page {
		return ""
	}
	return page
}

// decideSignIn names the operation that is the second step of approving a device login. Its page shows which client
// requested the login.
const decideSignIn = "decide-sign-in"

var accountOperations = []*operation{
	{
		name: "change-password", permission: rbac.ChangePassword, label: "Change password", title: "Change your password", returnURL: accountURL,
		command: "cryptoserve passwd", notice: "Your password was changed and your other sessions were revoked. " +
			"Remove any passkeys below that you do not recognize.",
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "current", Label: "Current password", Kind: passwordField, Required: true, Autocomplete: "current-password"},
				{Name: "new", Label: "New password", Kind: passwordField, Required: true, Autocomplete: "new-password", Help: "At least 12 characters."},
				{Name: "again", Label: "Confirm new password", Kind: passwordField, Required: true, Autocomplete: "new-password"},
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			if f.Get("new") != f.Get("again") {
				return outcome{}, &fieldError{"the new passwords", "do not match"}
			}
			return outcome{}, v.api.ChangePassword(v.ctx, wire.ChangePasswordRequest{Current: f.Get("current"), New: f.Get("new")})
		},
	},
	{
		name: "end-session", permission: rbac.EndSession, label: "Revoke", title: "Revoke session", returnURL: accountURL, command: "cryptoserve session end {}",
		notice: "The session was revoked.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			return outcome{}, v.api.EndSession(v.ctx, id)
		},
	},
	{
		name: "approve-sign-in", permission: rbac.DecideDevice, label: "Approve device login", title: "Approve device login", button: "Continue",
		command: "cryptoserve approve-login CODE", returnURL: accountURL,
		fields: func(v *request, code string) ([]field, error) {
			return []field{{Name: "code", Label: "Code shown by the client", Kind: textField, Required: true, Value: code}}, nil
		},
		run: func(_ *request, _ string, f formValues) (outcome, error) {
			return outcome{returnURL: (&operation{name: decideSignIn}).url(f.text("code"))}, nil
		},
	},
	{
		name: decideSignIn, permission: rbac.DecideDevice, label: "Review", title: "Review device login", button: "Submit decision", returnURL: accountURL,
		command: "cryptoserve approve-login {}", notice: "Your decision was recorded.",
		plan: func(v *request, code string) ([]string, error) {
			d, err := v.api.Device(v.ctx, code)
			if err != nil {
				return nil, err
			}
			return []string{
				"“" + d.Client + "” at " + d.Source + " requests a login with code " + d.UserCode + ". If you approve, that client can act with all of your permissions.",
				"Approve only a login that you just started yourself. If someone sent you this code, deny the " +
					"request.",
			}, nil
		},
		fields: func(*request, string) ([]field, error) {
			return []field{decisionField(choice{Value: "deny", Label: "Deny"})}, nil
		},
		run: func(v *request, code string, f formValues) (outcome, error) {
			approve, err := f.decision("deny")
			if err == nil {
				_, err = v.api.DecideDevice(v.ctx, wire.DecideDeviceRequest{UserCode: code, Approve: approve})
			}
			return outcome{}, err
		},
	},
}

// devicePage serves the verification URL that the CLI prints during a device login (RFC 8628).
func devicePage(v *request) (*page, error) {
	return operationsByName["approve-sign-in"].page(v, v.query("code"), nil, nil)
}
