//go:build lifecycle

package lifecycletest

import (
	"slices"
	"strconv"

	"cryptoserve/api/wire"
)

// model is the expected state of the cluster. A backup holds a copy of it.
type model struct {
	contexts []*keyContext
	versions []*version // includes the versions of deleted contexts
	secrets  []*secretVersion
	reserved []string // the tenants whose secret has not been written since a recovery reserved version numbers

	lookups      []*lookup
	objects      []*kmipObject
	credentials  []*credential
	spareTenants []*spareTenant
}

// contextID identifies a context. Names are reused after a deletion.
type contextID struct{ tenant, name string }

func (id contextID) String() string { return id.tenant + "/" + id.name }

// The names of the named keys that a context may have.
func (id contextID) namedKey() string    { return id.name + "-key" }
func (id contextID) residentKey() string { return id.name + "-resident" }
func (id contextID) adoptedKey() string  { return id.name + "-adopted" }

type keyContext struct {
	contextID
	born       int // distinguishes the contexts that have had one name
	disabled   bool
	rolledBack bool // only a restore has disabled it
}

type versionState string

const (
	live      versionState = "live"
	scheduled versionState = "scheduled for destruction" // with a waiting period that outlasts the run
	destroyed versionState = "destroyed"
)

type version struct {
	id         string
	context    contextID
	key        string // the named key; empty for the context's own key
	number     uint32
	state      versionState
	generation uint32 // of the master key under which it was created
	active     bool

	// For a resident key:
	object string // the name of its SoftHSM2 object file
	site   int    // the value of world.site when it was created
	lost   bool   // the HSM of the restored site lacks the object
}

func (v *version) String() string { return v.id + " of " + v.context.String() }

func (v *version) sameKey(other *version) bool {
	return v.context == other.context && v.key == other.key
}

// sample is a ciphertext that an application has stored. Samples are not part of the model: they survive a restore.
type sample struct{ plaintext, ciphertext []byte }

// masterKeys maps the check values of master keys to their generations. Generation numbers alone are ambiguous, because
// a restored site can reuse them.
type masterKeys map[string]uint32

// backup is what the test knows about a backup file.
type backup struct {
	id, file string
	model    model
	site     int  // the value of world.site when it was created
	shares   bool // custodians can recover its master keys
	undoes   bool // it is the pre-restore backup of the latest restore
	// encryptedUnder is the check value of the master key that encrypts the file.
	encryptedUnder string
	listed         masterKeys // not retired
	needed         masterKeys // active, or with key versions
	withVersions   masterKeys
}

// hsmCopy is an offline copy of the HSM of a node.
type hsmCopy struct {
	name, dir string
	keys      masterKeys
}

func (m *model) clone() model {
	return model{
		contexts: cloneAll(m.contexts), versions: cloneAll(m.versions), secrets: cloneAll(m.secrets),
		reserved: slices.Clone(m.reserved), lookups: cloneAll(m.lookups), objects: cloneAll(m.objects),
		credentials: cloneAll(m.credentials), spareTenants: cloneAll(m.spareTenants),
	}
}

func (m *model) context(id contextID) *keyContext {
	return find(m.contexts, func(c *keyContext) bool { return c.contextID == id })
}

func (m *model) version(id string) *version {
	return find(m.versions, func(v *version) bool { return v.id == id })
}

func (m *model) versionsIn(state versionState) []*version {
	return filter(m.versions, func(v *version) bool { return v.state == state })
}

// decrypts reports whether the data of a version must decrypt. If not, it must be rejected.
func (m *model) decrypts(v *version) bool {
	c := m.context(v.context)
	return v.state == live && !v.lost && c != nil && !c.disabled
}

// masterKeysOf returns the activated, unretired generations that satisfy keep.
func masterKeysOf(list wire.MasterKeys, keep func(wire.MasterKey) bool) masterKeys {
	keys := masterKeys{}
	for _, g := range list.Generations {
		if g.ActiveAt != "" && g.RetiredAt == "" && keep(g) {
			keys[g.KCV] = g.Generation
		}
	}
	return keys
}

func anyKey(wire.MasterKey) bool        { return true }
func hasVersions(g wire.MasterKey) bool { return g.KeyVersions > 0 }
func inUse(g wire.MasterKey) bool       { return g.Protects || hasVersions(g) }

// missingFrom returns the sorted generations of k that other lacks.
func (k masterKeys) missingFrom(other masterKeys) []uint32 {
	var missing []uint32
	for kcv, generation := range k {
		if other[kcv] == 0 {
			missing = append(missing, generation)
		}
	}
	slices.Sort(missing)
	return missing
}

func decimal(generation uint32) string { return strconv.FormatUint(uint64(generation), 10) }

func cloneAll[T any](list []*T) []*T {
	var clones []*T
	for _, item := range list {
		clones = append(clones, new(*item))
	}
	return clones
}

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(item T) bool { return !keep(item) })
}

// find returns the first match, or the zero value.
func find[T any](list []T, match func(T) bool) (found T) {
	if i := slices.IndexFunc(list, match); i >= 0 {
		return list[i]
	}
	return found
}
