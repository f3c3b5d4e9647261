package entity

import (
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
)

// SigningGrant lets an application create, label and delete its own signing keys and certificates in one context. It
// does not include signing.
type SigningGrant struct {
	Context string `cbor:"1,keyasint"`
	// MaxKeys limits the keys in the context that the application created and that are not erased yet.
	MaxKeys uint32 `cbor:"2,keyasint,omitempty"`
}

// Pattern returns signing:CONTEXT, which is how the grant is shown to users.
func (g SigningGrant) Pattern() string { return "signing:" + g.Context }

// SigningGrant returns the application's signing grant for a context, if any.
func (a *Application) SigningGrant(context string) (SigningGrant, bool) {
	return signingGrantIn(a.SigningGrants, context)
}

// NamesContext reports whether a grant or a signing grant names a context.
func (a *Application) NamesContext(context string) bool {
	_, ordinary := a.Grant(context)
	_, signing := a.SigningGrant(context)
	return ordinary || signing
}

func signingGrantIn(list []SigningGrant, context string) (SigningGrant, bool) {
	i := slices.IndexFunc(list, func(g SigningGrant) bool { return g.Context == context })
	if i < 0 {
		return SigningGrant{}, false
	}
	return list[i], true
}

// CheckSigningGrants returns an error for the first invalid signing grant. It does not check that the contexts exist.
func CheckSigningGrants(grants []SigningGrant) error {
	if len(grants) > MaxPatternGrants {
		return fault.BadField("signing_grants", fmt.Sprintf("must have at most %d entries", MaxPatternGrants))
	}
	for i, g := range grants {
		place := fmt.Sprintf("signing_grants[%d].context", i)
		if !ValidContextName(g.Context) {
			return fault.BadField(place, "must be a valid context name")
		}
		if _, twice := signingGrantIn(grants[:i], g.Context); twice {
			return fault.BadField(place, "is granted twice; merge the two entries")
		}
	}
	return nil
}
