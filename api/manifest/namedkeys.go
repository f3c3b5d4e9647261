package manifest

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// withoutFullCoverage returns the grants with named_keys only where it is a limit. An export then keeps a developer's
// grant limited, and never extends one.
func withoutFullCoverage(grants []wire.Grant) []wire.Grant {
	grants = slices.Clone(grants)
	for i, g := range grants {
		if !entity.KeyCoverage(g.NamedKeys).Limited() {
			grants[i].NamedKeys = ""
		}
	}
	return grants
}

// withCoverage returns the declared grants with named_keys in the form of withoutFullCoverage, except where they lift a
// limit. A grant that omits the field keeps the limit on its current permissions.
func withCoverage(declared, current []wire.Grant) []wire.Grant {
	declared = slices.Clone(declared)
	for i, g := range declared {
		var old entity.Grant
		if j := slices.IndexFunc(current, func(c wire.Grant) bool { return c.Context == g.Context }); j >= 0 {
			old = permissionsOf(current[j])
		}

		next := permissionsOf(g)
		if !next.NamedKeys.Valid() { // checkGrants rejects it
			continue
		}

		encrypt, decrypt := next.OnNamedKeys()
		if next.NamedKeys == entity.CoverageUnmarked {
			hadEncrypt, hadDecrypt := old.OnNamedKeys()
			encrypt = hadEncrypt || !old.Encrypt
			decrypt = hadDecrypt || !old.Decrypt
		}

		coverage := next.CoverageOf(encrypt, decrypt)
		if !coverage.Limited() && !old.NamedKeys.Limited() {
			coverage = entity.CoverageUnmarked
		}
		declared[i].NamedKeys = string(coverage)
	}
	return declared
}

func permissionsOf(g wire.Grant) entity.Grant {
	return entity.Grant{Encrypt: g.Encrypt, Decrypt: g.Decrypt, NamedKeys: entity.KeyCoverage(g.NamedKeys)}
}
