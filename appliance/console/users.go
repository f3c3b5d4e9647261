package console

import (
	"slices"

	"cryptoserve/api/wire"
)

func signInMethods(u *wire.User) (ways []string) {
	if u.Service {
		return []string{"service user credentials"}
	}
	if u.Issuer != "" {
		ways = append(ways, u.Issuer)
	}
	if u.HasPassword {
		ways = append(ways, "password")
	}
	if u.Passkeys > 0 {
		ways = append(ways, plural(u.Passkeys, "passkey"))
	}
	return ways
}

func userPage(v *request) (*page, error) {
	u, err := v.api.User(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	change := "disable-user"
	if u.Status != "active" {
		change = "enable-user"
	}
	p := &page{
		Title: u.Name, Parent: &link{Text: "Users", URL: pageURL("users")}, Lead: u.DisplayName,
		Sections: []section{{Facts: []fact{
			{"Status", stateCell(u.Standing())}, {"Roles", listCell(u.Roles, "none")}, {"Sign-in methods", listCell(signInMethods(&u), "none")}, {"Email", text(u.Email)}, {"Created", timeCell(u.CreatedAt)}, {"ID", mono(u.ID)},
		}}},
	}
	switch {
	case u.ID == v.user.User.ID:
		p.Buttons = []link{{Text: "Manage your account", URL: pageURL("account")}}
	case v.canManage(u.Roles):
		acts := []string{"user-roles", change, "reset-password", "end-user-sessions", "contain-person", "delete-user"}
		if u.Passkeys > 0 {
			acts = slices.Insert(acts, 3, "remove-passkeys")
		}
		if u.Service {
			acts = []string{"issue-credential", "user-roles", change, "contain-person", "delete-user"}
		}
		p.Buttons = v.buttons(u.ID, acts...)
	}
	if u.Service {
		credentials, err := credentialsSection(v, &u)
		if err != nil {
			return nil, err
		}
		p.Sections = append(p.Sections, credentials)
	}
	return p, nil
}

func userURL(id string) string { return pageURL("users", id) }

func userName(v *request, id string) (string, error) {
	u, err := v.api.User(v.ctx, id)
	return u.Name, err
}
