// Package inventory lists the keys in the replicated state and finds what a FIPS policy rejects. The cryptographic
// inventory, the FIPS check and the FIPS finding all read the same list. The package authorizes nothing.
package inventory

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Values of Key.Kind and Issue.Kind.
const (
	KindContext     = "context"
	KindKey         = "key"    // a named key
	KindLegacy      = "legacy" // imported from upstream CryptoServe
	KindApplication = "application"
	KindKMIP        = "kmip" // a group of keys in a KMIP store
	KindAppliance   = "appliance"
	KindUser        = "user"
	KindPolicy      = "policy"
	KindNode        = "node"
	KindConnection  = "connection"
)

// Values of Key.Origin.
const (
	Derived   = "derived" // from the master key
	Generated = "generated"
	Imported  = "imported"
	Adopted   = "adopted"
	External  = "external" // the appliance has only the public key
)

// Key is one key version, or a group of KMIP keys or of keys that were imported from upstream CryptoServe.
type Key struct {
	ID      string // unique in a tenant's inventory
	Kind    string
	Name    string
	Context string
	Version uint32
	Count   int // keys in a group; 0 for a single key
	// Algorithm is the zero Row if each ciphertext names its own algorithm.
	Algorithm  algs.Row
	Protection keys.Protection // unknown for an External key
	Origin     string
	State      keys.State
	// Protects and Processes report whether the key's state and settings allow its use on new and on existing data.
	Protects, Processes bool
	// Usability also considers the FIPS policy. It is set for the versions of contexts and named keys.
	Usability *keys.Usability
	CreatedAt int64 // Unix milliseconds, or 0
	// Tracked reports whether nodes record uses of the key. LastUse is the latest recorded use, or 0. That does not
	// prove that the key was never used; see keys.Usage.
	Tracked bool
	LastUse int64
	// TransitFormat means that the key's ciphertexts are in the transit format, which has no key commitment.
	TransitFormat bool
}

// Runs returns where the key is used.
func (k *Key) Runs() algs.Runs {
	if k.Protection == keys.HSM && k.Algorithm.Class != algs.ClassKDF { // a master key's HSM computes only the HMACs
		return algs.RunsHSM
	}
	return k.Algorithm.Runs
}

// Tenant is the input for one tenant.
type Tenant struct {
	usecase.TenantView
	// UsageOf returns the recorded uses of a key.
	UsageOf func(keyID string) keys.Usage
	// Now, in Unix milliseconds, determines the states of KMIP keys.
	Now int64
	// FIPS is the policy that Key.Usability reflects.
	FIPS algs.Policy
}

// Keys lists the tenant's keys in the order of their cursors, starting after the given cursor. It omits destroyed keys.
func (t Tenant) Keys(after string) usecase.List[Key] {
	return func(yield func(string, Key) bool) {
		section := func(prefix string, list func(from entity.Span) usecase.List[Key]) bool {
			from := entity.Span{}
			if rest, ok := strings.CutPrefix(after, prefix); ok {
				// Seek to just before the record of the cursor, which may have more keys.
				name, _, _ := strings.Cut(rest, cursorSeparator)
				from.After = name[:max(0, len(name)-1)]
			} else if after > prefix {
				return true
			}
			for cursor, k := range list(from) {
				if cursor = prefix + cursor; cursor > after && !yield(cursor, k) {
					return false
				}
			}
			return true
		}
		// The KMIP keys sort after every application ID.
		_ = section("1/", t.contextKeys) && section("2/", t.namedKeys) && section("3/", t.legacyKeys) &&
			section("4/", t.applicationKeys) && section("4/~", t.kmipKeys)
	}
}

// cursorSeparator ends a name in a cursor. It sorts before every character of a name.
const cursorSeparator = "!"

// ValidCursor reports whether text is empty or has the form of a cursor of Tenant.Keys or Appliance.
func ValidCursor(text string) bool {
	return text == "" || len(text) > 2 && text[0] >= '1' && text[0] <= '5' && text[1] == '/'
}

func (t Tenant) contextKeys(from entity.Span) usecase.List[Key] {
	return func(yield func(string, Key) bool) {
		for c := range t.ContextsIn(from) {
			of := owner{KindContext, c.Name, keys.Host, keyref.TransitKey{Context: c}}
			if !t.versions(&of, t.VersionsBelow(c.Name, "", 0), yield) {
				return
			}
		}
	}
}

func (t Tenant) namedKeys(from entity.Span) usecase.List[Key] {
	return func(yield func(string, Key) bool) {
		for o := range t.NamedKeysIn(from) {
			key := keyref.TransitKey{Context: t.Context(o.Context), NamedKey: o}
			of := owner{KindKey, o.Name, o.Protection, key}
			if !t.versions(&of, t.VersionsBelow(o.Context, o.Name, 0), yield) {
				return
			}
		}
	}
}

func (t Tenant) enabled(context string) bool {
	c := t.Context(context)
	return c != nil && c.Status == entity.Enabled
}

// owner is the context or named key to which versions belong.
type owner struct {
	kind, name string
	protection keys.Protection
	key        keyref.TransitKey
}

func (t Tenant) versions(of *owner, newestFirst iter.Seq[*keys.Version], yield func(string, Key) bool) bool {
	for v := range newestFirst {
		if v.State == keys.Destroyed {
			continue
		}
		row, ok := algs.Lookup(v.Algorithm)
		if !ok { // added by a newer version
			row.Name = v.Algorithm
		}

		// The FIPS check looks for what a policy would block, so Protects and Processes disregard the current one.
		use := of.key.Usability(t.TenantView, algs.Policy{}, v)
		disabled := use.Obstacle == keys.ByDisabledContext || use.Obstacle == keys.ByDisabledKey
		protects := use.Protect || use.Obstacle == keys.ByForbiddenFormat // a setting of the tenant, not of the key
		processes := use.Process || use.Obstacle == keys.ByCompromise     // a grant can allow it

		k := Key{
			ID: v.ID, Kind: of.kind, Name: of.name, Context: v.Context, Version: v.Number, Algorithm: row,
			Protection: of.protection, Origin: origin(v), State: stateOf(v.State, !disabled), CreatedAt: v.CreatedAt,
			Protects: protects && v.ID == of.key.ActiveKey(), Processes: processes, Tracked: true, LastUse: t.lastUse(v.ID),
			TransitFormat: v.TransitFormat, Usability: new(of.key.Usability(t.TenantView, t.FIPS, v)),
		}
		if !yield(fmt.Sprintf("%s%s%010d", of.name, cursorSeparator, ^v.Number), k) {
			return false
		}
	}
	return true
}

// stateOf reports a key as suspended while its context, named key or application is disabled.
func stateOf(state keys.State, enabled bool) keys.State {
	if state == keys.Active && !enabled {
		return keys.Suspended
	}
	return state
}

func origin(v *keys.Version) string {
	switch {
	case v.Adopted():
		return Adopted
	case v.Imported:
		return Imported
	case v.FromDerivation():
		return Derived
	default:
		return Generated
	}
}

func (t Tenant) lastUse(id string) int64 {
	if t.UsageOf == nil {
		return 0
	}
	u := t.UsageOf(id)
	return max(u.LastProtect, u.LastProcess)
}

// legacyKeys lists each imported master key, and its keys grouped by context and algorithm, since there can be millions.
func (t Tenant) legacyKeys(entity.Span) usecase.List[Key] {
	found := map[string]Key{}
	for _, m := range t.LegacyMasters() {
		if !m.Destroyed() {
			id := fmt.Sprint("cs-legacy-", m.Number)
			found[id] = Key{
				ID: id, Kind: KindLegacy, Name: id, Version: m.Number, Algorithm: masterDerivation(), Protection: keys.HSM,
				Origin: Imported, State: keys.Deactivated, Processes: !m.Scheduled(), CreatedAt: m.CreatedAt,
			}
		}
	}
	for _, c := range t.LegacyCounts() {
		master, ok := found[fmt.Sprint("cs-legacy-", c.Master)]
		if !ok {
			continue
		}
		use := keys.LegacyUse(c.Master, c.Context)
		id := use + "/" + cmp.Or(string(c.Algorithm), "symmetric")
		row, _ := algs.Lookup(c.Algorithm)
		found[id] = Key{
			ID: id, Kind: KindLegacy, Name: master.Name, Context: c.Context, Version: c.Master, Count: found[id].Count + c.Keys,
			Algorithm: row, Protection: keys.Host, Origin: Imported, State: keys.Deactivated, CreatedAt: master.CreatedAt,
			Processes: master.Processes && t.enabled(c.Context), Tracked: true, LastUse: t.lastUse(use),
		}
	}
	return sorted(found)
}

// applicationKeys lists the keys that sign and verify access tokens.
func (t Tenant) applicationKeys(from entity.Span) usecase.List[Key] {
	return func(yield func(string, Key) bool) {
		for a := range t.ApplicationsIn(from) {
			found := map[string]Key{}
			add := func(id string, protection keys.Protection, origin string, createdAt int64) {
				enabled := a.Status == entity.Enabled
				found[a.ID+cursorSeparator+id] = Key{
					ID: a.ID + "/" + id, Kind: KindApplication, Name: a.Name, Algorithm: rowOf(algs.Ed25519), Protection: protection,
					Origin: origin, State: stateOf(keys.Active, enabled), CreatedAt: createdAt, Protects: enabled, Processes: enabled,
				}
			}
			if len(a.SealedKey) > 0 {
				add(a.KeyID, keys.Host, Generated, 0)
			} else if len(a.PublicKey) > 0 {
				add(a.KeyID, keys.ProtectionUnknown, External, 0)
			}
			for _, k := range a.ClientKeys {
				add(k.ID, keys.ProtectionUnknown, External, k.CreatedAt)
			}
			for cursor, k := range sorted(found) {
				if !yield(cursor, k) {
					return
				}
			}
		}
	}
}

func sorted(byCursor map[string]Key) usecase.List[Key] {
	return func(yield func(string, Key) bool) {
		for _, cursor := range slices.Sorted(maps.Keys(byCursor)) {
			if !yield(cursor, byCursor[cursor]) {
				return
			}
		}
	}
}

func rowOf(name algs.Name) algs.Row {
	row, _ := algs.Lookup(name)
	return row
}

// masterDerivation returns the algorithm of a master key.
func masterDerivation() algs.Row {
	row := rowOf(algs.HKDFSHA256)
	row.Runs = algs.MasterDerivation.Runs
	return row
}
