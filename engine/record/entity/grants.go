package entity

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
)

// PrefixGrant lets an application use every context whose name starts with Prefix, including contexts created later.
// The empty prefix covers all contexts of the tenant. The permissions and the budget mean the same as in a Grant.
type PrefixGrant struct {
	Prefix      string  `cbor:"1,keyasint"`
	Encrypt     bool    `cbor:"2,keyasint,omitempty"`
	Decrypt     bool    `cbor:"3,keyasint,omitempty"`
	Budget      *Budget `cbor:"4,keyasint,omitempty"`
	Compromised bool    `cbor:"5,keyasint,omitempty"`
	// Manage lets the application create, rotate, configure and delete transit keys.
	Manage bool `cbor:"6,keyasint,omitempty"`
	// MaxKeys limits the number of existing contexts under Prefix that the application created.
	MaxKeys uint32 `cbor:"7,keyasint,omitempty"`
}

// Covers reports whether the grant applies to a context name.
func (g PrefixGrant) Covers(context string) bool {
	return strings.HasPrefix(context, g.Prefix) && (!g.skipsAside() || !IsAsideName(context))
}

// skipsAside reports whether the prefix, such as "_", matches the keys that were set aside only by accident.
func (g PrefixGrant) skipsAside() bool {
	return g.Prefix != "" && g.Prefix != AsidePrefix && strings.HasPrefix(AsidePrefix, g.Prefix)
}

// Pattern returns the prefix followed by an asterisk, which is how the grant is shown to users.
func (g PrefixGrant) Pattern() string { return g.Prefix + "*" }

// PrefixOf is the inverse of Pattern. A pattern without a final asterisk yields an invalid prefix, so that a missing
// pattern is not mistaken for the empty prefix.
func PrefixOf(pattern string) string {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return prefix
	}
	return "*"
}

// Equal reports whether two grants have the same prefix, permissions and limits.
func (g PrefixGrant) Equal(o PrefixGrant) bool {
	p, q := g.Budget, o.Budget
	g.Budget, o.Budget = nil, nil
	return g == o && (p == nil) == (q == nil) && (p == nil || *p == *q)
}

// SecretGrant lets an application read or write secrets in one secret store.
type SecretGrant struct {
	Store string `cbor:"1,keyasint"`
	// Path is the path of one secret. If it ends in an asterisk, the grant covers all paths that start with the rest.
	Path  string `cbor:"2,keyasint"`
	Read  bool   `cbor:"3,keyasint,omitempty"`
	Write bool   `cbor:"4,keyasint,omitempty"`
}

// Covers reports whether the grant applies to a secret.
func (g SecretGrant) Covers(store, path string) bool {
	prefix, isPrefix := strings.CutSuffix(g.Path, "*")
	return g.Store == store && (g.Path == path || isPrefix && strings.HasPrefix(path, prefix))
}

// Reaches reports whether the grant covers any path that starts with dir.
func (g SecretGrant) Reaches(store, dir string) bool {
	return g.Covers(store, dir) || g.Store == store && strings.HasPrefix(g.Path, dir)
}

// Pattern returns STORE/PATH, which is how the grant is shown to users.
func (g SecretGrant) Pattern() string { return g.Store + "/" + g.Path }

// MaxPatternGrants is the maximum number of grants in each list of PatternGrants.
const MaxPatternGrants = 256

// PatternGrants are the grants of an application that can cover many names, or let it create them. Only administrators
// change them.
type PatternGrants struct {
	Prefixes []PrefixGrant  `cbor:"1,keyasint,omitempty"`
	Secrets  []SecretGrant  `cbor:"2,keyasint,omitempty"`
	Signing  []SigningGrant `cbor:"3,keyasint,omitempty" since:"6"`
}

// Empty reports whether there are no grants.
func (p PatternGrants) Empty() bool { return len(p.Prefixes)+len(p.Secrets)+len(p.Signing) == 0 }

// Equal reports whether both values have the same grants, in any order.
func (p PatternGrants) Equal(o PatternGrants) bool {
	return len(p.Prefixes) == len(o.Prefixes) && len(p.Secrets) == len(o.Secrets) && len(p.Signing) == len(o.Signing) &&
		p.subsetOf(o) && o.subsetOf(p)
}

func (p PatternGrants) subsetOf(o PatternGrants) bool {
	return !slices.ContainsFunc(p.Prefixes, func(g PrefixGrant) bool { return !slices.ContainsFunc(o.Prefixes, g.Equal) }) &&
		!slices.ContainsFunc(p.Secrets, func(g SecretGrant) bool { return !slices.Contains(o.Secrets, g) }) &&
		!slices.ContainsFunc(p.Signing, func(g SigningGrant) bool { return !slices.Contains(o.Signing, g) })
}

// PatternGrants returns the application's prefix grants, secret grants and signing grants.
func (a *Application) PatternGrants() PatternGrants {
	return PatternGrants{Prefixes: a.PrefixGrants, Secrets: a.SecretGrants, Signing: a.SigningGrants}
}

// SetPatternGrants is the inverse of PatternGrants.
func (a *Application) SetPatternGrants(p PatternGrants) {
	a.PrefixGrants, a.SecretGrants, a.SigningGrants = p.Prefixes, p.Secrets, p.Signing
}

// EffectiveGrant combines the application's grant for a context with the prefix grants that cover it. Permissions add
// up, and the strictest budget that any of them sets applies. The second result is false if no grant covers the context.
func (a *Application) EffectiveGrant(context string) (Grant, bool) {
	g, ok := a.Grant(context)
	if name, namesake := SharedName(context); namesake { // it decrypts for the clients of that name
		if shared, _ := a.EffectiveGrant(name); shared.Decrypt {
			ok = true
			g.Context, g.Decrypt, g.Compromised = context, true, g.Compromised || shared.Compromised
		}
	}
	for _, p := range a.PrefixGrants {
		if p.Covers(context) {
			ok = true
			g = Grant{
				Context: context, Encrypt: g.Encrypt || p.Encrypt, Decrypt: g.Decrypt || p.Decrypt,
				Compromised: g.Compromised || p.Compromised, Budget: combineBudgets(p.Budget, g.Budget),
			}
		}
	}
	return g, ok
}

// GrantIn is like EffectiveGrant, but a key that was set aside also keeps the budget for its former name.
func (a *Application) GrantIn(c *Context) Grant {
	g, _ := a.EffectiveGrant(c.Name)
	if c.FormerName != "" {
		former, _ := a.EffectiveGrant(c.FormerName)
		g.Budget = combineBudgets(former.Budget, g.Budget)
	}
	return g
}

// combineBudgets returns the budget of two overlapping grants, either of which may have none. If their windows differ,
// the result has the lower average rates and the longer window.
func combineBudgets(a, b *Budget) *Budget {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if a.Seconds > b.Seconds {
		a, b = b, a
	}
	scale := func(n uint64) uint64 {
		if n > math.MaxUint64/uint64(b.Seconds) {
			return math.MaxUint64
		}
		return n * uint64(b.Seconds) / uint64(a.Seconds)
	}
	return b.Stricter(&Budget{Records: scale(a.Records), Bytes: scale(a.Bytes), Seconds: b.Seconds})
}

// GrantedContexts returns the names of the contexts that the application's grants name, followed by those of its
// tenant's contexts that only a prefix grant covers. It reads the sequence only if there is a prefix grant.
func (a *Application) GrantedContexts(contexts iter.Seq[*Context]) (names []string) {
	for _, g := range a.Grants {
		names = append(names, g.Context)
	}
	if len(a.PrefixGrants) == 0 {
		return names
	}
	for c := range contexts {
		_, named := a.Grant(c.Name)
		if _, covered := a.EffectiveGrant(c.Name); covered && !named {
			names = append(names, c.Name)
		}
	}
	return names
}

// Manages reports whether a prefix grant with the manage permission covers a context.
func (a *Application) Manages(context string) bool {
	return slices.ContainsFunc(a.PrefixGrants, func(g PrefixGrant) bool { return g.Manage && g.Covers(context) })
}

// SecretAccess reports whether the application's secret grants let it read and write a secret.
func (a *Application) SecretAccess(store, path string) (read, write bool) {
	for _, g := range a.SecretGrants {
		if g.Covers(store, path) {
			read, write = read || g.Read, write || g.Write
		}
	}
	return read, write
}

// Target names the object of an application's operation: either a context, or a path in a secret store.
type Target struct {
	Context string `cbor:"1,keyasint,omitempty"`
	Store   string `cbor:"2,keyasint,omitempty"`
	Path    string `cbor:"3,keyasint,omitempty"`
}

// Intersect returns the grants that allow only what both p and o allow. Where both set a limit, the stricter one applies.
func (p PatternGrants) Intersect(o PatternGrants) (both PatternGrants) {
	for _, g := range p.Prefixes {
		for _, h := range o.Prefixes {
			both.addPrefix(g, h)
		}
	}
	for _, g := range p.Secrets {
		for _, h := range o.Secrets {
			both.addSecret(g, h)
		}
	}
	for _, g := range p.Signing {
		if h, ok := signingGrantIn(o.Signing, g.Context); ok {
			both.Signing = append(both.Signing, SigningGrant{Context: g.Context, MaxKeys: min(g.MaxKeys, h.MaxKeys)})
		}
	}
	return both
}

// addPrefix adds what two prefix grants have in common.
func (p *PatternGrants) addPrefix(g, h PrefixGrant) {
	if !g.Covers(h.Prefix) && !h.Covers(g.Prefix) ||
		(g.skipsAside() || h.skipsAside()) && strings.HasPrefix(max(g.Prefix, h.Prefix), AsidePrefix) {
		return
	}
	next := PrefixGrant{
		Prefix: max(g.Prefix, h.Prefix), Encrypt: g.Encrypt && h.Encrypt, Decrypt: g.Decrypt && h.Decrypt,
		Budget: g.Budget.Stricter(h.Budget), Compromised: g.Compromised && h.Compromised, Manage: g.Manage && h.Manage,
		MaxKeys: min(g.MaxKeys, h.MaxKeys),
	}
	i := slices.IndexFunc(p.Prefixes, func(e PrefixGrant) bool { return e.Prefix == next.Prefix })
	switch {
	case !next.Encrypt && !next.Decrypt && !next.Manage:
	case i < 0:
		p.Prefixes = append(p.Prefixes, next)
	default:
		e := &p.Prefixes[i]
		e.Encrypt, e.Decrypt, e.Manage = e.Encrypt || next.Encrypt, e.Decrypt || next.Decrypt, e.Manage || next.Manage
		e.Compromised, e.MaxKeys = e.Compromised || next.Compromised, max(e.MaxKeys, next.MaxKeys)
		e.Budget = combineBudgets(e.Budget, next.Budget)
	}
}

// addSecret adds what two secret grants have in common.
func (p *PatternGrants) addSecret(g, h SecretGrant) {
	if !g.includes(h) {
		g, h = h, g
	}
	next := SecretGrant{Store: h.Store, Path: h.Path, Read: g.Read && h.Read, Write: g.Write && h.Write}
	i := slices.IndexFunc(p.Secrets, func(e SecretGrant) bool { return e.Store == next.Store && e.Path == next.Path })
	switch {
	case !g.includes(h), !next.Read && !next.Write:
	case i < 0:
		p.Secrets = append(p.Secrets, next)
	default:
		p.Secrets[i].Read, p.Secrets[i].Write = p.Secrets[i].Read || next.Read, p.Secrets[i].Write || next.Write
	}
}

// includes reports whether g covers every path that o covers.
func (g SecretGrant) includes(o SecretGrant) bool { return g.Covers(o.Store, o.Path) }
