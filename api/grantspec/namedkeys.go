package grantspec

import (
	"slices"
	"strings"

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
// application without removing a permission. list holds the application's next grants, and is changed in place. named
// must omit the grants for which the user has named a limit: restricting a grant does not confirm it.
func Confirm(list []Spec, app *wire.Application, named []Spec, user *wire.User) {
	if !slices.Contains(user.Roles, string(entity.Admin)) && !slices.Contains(user.Roles, string(entity.Owner)) {
		return
	}

	for _, g := range app.Grants {
		i := Index(list, g.Context)
		j := Index(named, g.Context)
		if i < 0 || j < 0 || removesPermission(g, list[i]) {
			continue
		}

		encrypt, decrypt := onNamedKeys(g)
		next := entity.Grant{Encrypt: list[i].Encrypt, Decrypt: list[i].Decrypt}
		list[i].NamedKeys = string(next.CoverageOf(encrypt || named[j].Encrypt, decrypt || named[j].Decrypt))
	}
}

func removesPermission(stored wire.Grant, next Spec) bool {
	losesEncrypt := stored.Encrypt && !next.Encrypt
	losesDecrypt := stored.Decrypt && !next.Decrypt
	losesCompromised := stored.Compromised && !next.Compromised
	return losesEncrypt || losesDecrypt || losesCompromised
}

func onNamedKeys(g wire.Grant) (encrypt, decrypt bool) {
	return entity.Grant{Encrypt: g.Encrypt, Decrypt: g.Decrypt, NamedKeys: entity.KeyCoverage(g.NamedKeys)}.OnNamedKeys()
}

// Extensions returns a sentence for each grant that excluded named keys before an update, and has gained a permission on them.
func Extensions(before, after *wire.Application) (sentences []string) {
	for _, old := range before.Grants {
		i := slices.IndexFunc(after.Grants, func(g wire.Grant) bool { return g.Context == old.Context })
		if i < 0 || !entity.KeyCoverage(old.NamedKeys).Limited() {
			continue
		}

		hadEncrypt, hadDecrypt := onNamedKeys(old)
		encrypt, decrypt := onNamedKeys(after.Grants[i])
		gained := Spec{Encrypt: encrypt && !hadEncrypt, Decrypt: decrypt && !hadDecrypt}.Permissions()
		if len(gained) > 0 {
			sentences = append(sentences, "The grant for "+old.Context+" now allows "+strings.Join(gained, " and ")+
				" with the context's named keys.")
		}
	}
	return sentences
}
