package grantspec

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// NamedKeysNote describes the permissions that do not extend to named keys, or returns "".
func (s Spec) NamedKeysNote() string {
	switch coverage := entity.KeyCoverage(s.NamedKeys); {
	case !coverage.Limited():
		return ""
	case coverage == entity.CoversNone:
		return "not for named keys"
	default:
		return "only " + s.NamedKeys + " for named keys"
	}
}

// Repeats reports whether any of the named grants is for a context that the application already has a grant for, and
// Confirm could change it.
func Repeats(app *wire.Application, named []Spec) bool {
	return app.CreatedBy != "" && slices.ContainsFunc(app.Grants, func(g wire.Grant) bool {
		return Index(named, g.Context) >= 0 && g.NamedKeys != string(entity.CoversAll)
	})
}

// Confirm extends the permissions in named to named keys, if the user is an administrator who repeats a grant of the
// application. list holds the application's next grants, and is changed in place.
func Confirm(list []Spec, app *wire.Application, named []Spec, user *wire.User) {
	if !slices.Contains(user.Roles, string(entity.Admin)) && !slices.Contains(user.Roles, string(entity.Owner)) {
		return
	}

	for _, g := range app.Grants {
		i := Index(list, g.Context)
		j := Index(named, g.Context)
		alreadyOwn := g.NamedKeys == "" && app.CreatedBy == user.ID
		if i < 0 || j < 0 || alreadyOwn {
			continue
		}

		stored := entity.Grant{Encrypt: g.Encrypt, Decrypt: g.Decrypt, NamedKeys: entity.KeyCoverage(g.NamedKeys)}
		encrypt, decrypt := stored.OnNamedKeys()
		next := entity.Grant{Encrypt: list[i].Encrypt, Decrypt: list[i].Decrypt}
		list[i].NamedKeys = string(next.CoverageOf(encrypt || named[j].Encrypt, decrypt || named[j].Decrypt))
	}
}
