package entity

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
)

// CheckKMIPGrants returns an error for the first grant that covers only part of a KMIP store.
func CheckKMIPGrants(grants []SecretGrant, isKMIPStore func(name string) bool) error {
	for i, g := range grants {
		if g.Path != "*" && isKMIPStore(g.Store) {
			return fault.BadField(fmt.Sprintf("secret_grants[%d].path", i),
				"must be an asterisk, because a grant for a KMIP store covers all of its objects; grant "+g.Store+"/*")
		}
	}
	return nil
}

// CheckPrefixGrants returns an error for the first invalid prefix grant.
func CheckPrefixGrants(grants []PrefixGrant) error {
	if len(grants) > MaxPatternGrants {
		return fault.BadField("prefix_grants", fmt.Sprintf("must have at most %d entries", MaxPatternGrants))
	}
	for i, g := range grants {
		place := fmt.Sprintf("prefix_grants[%d]", i)
		switch {
		case g.Prefix != "" && !ValidContextName(g.Prefix):
			return fault.BadField(place+".pattern", "must be the start of a context name followed by one asterisk, "+
				"such as shop-*, or an asterisk alone")
		case slices.ContainsFunc(grants[:i], func(o PrefixGrant) bool { return o.Prefix == g.Prefix }):
			return fault.BadField(place+".pattern", "is granted twice; merge the two entries")
		case !g.Encrypt && !g.Decrypt && !g.Manage:
			return fault.BadField(place, "must allow at least one of encrypt, decrypt and manage")
		case g.Compromised && !g.Decrypt:
			return fault.BadField(place+".compromised", "requires decrypt")
		case g.MaxKeys != 0 && !g.Manage:
			return fault.BadField(place+".max_keys", "requires manage")
		case g.Budget != nil && g.Budget.Validate() != nil:
			return fault.BadField(place+".budget", g.Budget.Validate().Error())
		}
	}
	return nil
}

// CheckSecretGrants returns an error for the first invalid secret grant. It does not check that the stores exist.
//
// An asterisk inside a path is an ordinary character, as in certs/*.example.com. Users could take it for a wildcard, so
// the grant is valid only if inUse reports that it covers a secret or that the application already has it.
func CheckSecretGrants(grants []SecretGrant, inUse func(SecretGrant) bool) error {
	if len(grants) > MaxPatternGrants {
		return fault.BadField("secret_grants", fmt.Sprintf("must have at most %d entries", MaxPatternGrants))
	}
	for i, g := range grants {
		place := fmt.Sprintf("secret_grants[%d]", i)
		// A prefix is valid if a letter completes it to a valid path.
		path := g.Path
		if prefix, ok := strings.CutSuffix(path, "*"); ok {
			path = prefix + "x"
		}
		storeErr, pathErr := CheckSecretStoreName(g.Store), CheckSecretPath(g.Store, path)
		switch {
		case storeErr != nil:
			return fault.BadField(place+".store", storeErr.Error())
		case g.Path == "" || strings.HasSuffix(g.Path, "/"):
			return fault.BadField(place+".path", "must name a secret; to cover all secrets under a path, append "+
				"an asterisk")
		case pathErr != nil:
			return fault.BadField(place+".path", pathErr.Error())
		case strings.HasSuffix(g.Path, "**"):
			return fault.BadField(place+".path", "must not end in two asterisks; one also covers subdirectories")
		case strings.Contains(path, "*") && !inUse(g):
			return fault.BadField(place+".path", "may contain an asterisk only at the end, unless an existing secret "+
				"has one in its path")
		case slices.ContainsFunc(grants[:i], func(o SecretGrant) bool { return o.Store == g.Store && o.Path == g.Path }):
			return fault.BadField(place+".path", "is granted twice; merge the two entries")
		case !g.Read && !g.Write:
			return fault.BadField(place, "must allow read, write or both")
		}
	}
	return nil
}
