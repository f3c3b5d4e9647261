package entity

import "slices"

// KeyCoverage says which permissions of a grant extend to the named keys in its context. A permission that a developer
// adds does not, because self-service is meant for the context's own key.
type KeyCoverage string

// Values of KeyCoverage.
const (
	// CoverageUnmarked is like CoversAll, but nothing shows that an administrator added the grant.
	CoverageUnmarked KeyCoverage = ""
	CoversAll        KeyCoverage = "all"
	CoversEncrypt    KeyCoverage = "encrypt"
	CoversDecrypt    KeyCoverage = "decrypt"
	CoversNone       KeyCoverage = "none"
)

// Valid reports whether c is one of the declared values.
func (c KeyCoverage) Valid() bool {
	return !c.Limited() || c == CoversEncrypt || c == CoversDecrypt || c == CoversNone
}

// Limited reports whether c excludes a permission.
func (c KeyCoverage) Limited() bool { return c != CoverageUnmarked && c != CoversAll }

// OnNamedKeys returns the permissions that extend to named keys.
func (g Grant) OnNamedKeys() (encrypt, decrypt bool) {
	all := !g.NamedKeys.Limited()
	return g.Encrypt && (all || g.NamedKeys == CoversEncrypt), g.Decrypt && (all || g.NamedKeys == CoversDecrypt)
}

// CoverageOf returns the value that extends the given permissions to named keys, as far as the grant has them.
func (g Grant) CoverageOf(encrypt, decrypt bool) KeyCoverage {
	encrypt = encrypt && g.Encrypt
	decrypt = decrypt && g.Decrypt

	switch {
	case encrypt == g.Encrypt && decrypt == g.Decrypt:
		return CoversAll
	case encrypt:
		return CoversEncrypt
	case decrypt:
		return CoversDecrypt
	default:
		return CoversNone
	}
}

// ForNamedKey returns the application with only the permissions that apply to a named key. creator is the ID of the
// application that created the key, if any. All permissions apply to an application's own keys.
func (a *Application) ForNamedKey(creator string) *Application {
	limited := slices.ContainsFunc(a.Grants, func(g Grant) bool { return g.NamedKeys.Limited() })
	if !limited || creator == a.ID {
		return a
	}

	reduced := *a
	reduced.Grants = slices.Clone(a.Grants)
	for i, g := range a.Grants {
		reduced.Grants[i].Encrypt, reduced.Grants[i].Decrypt = g.OnNamedKeys()
	}
	return &reduced
}
