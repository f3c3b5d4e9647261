package entity

import (
	"bytes"
	"cmp"
	"slices"
)

// LockCause names a kind of change that keeps clients from finding, fetching or decrypting with a KMIP object.
type LockCause string

// Lock causes. The values are persisted.
const (
	LockSensitive      LockCause = "sensitive"
	LockNotExtractable LockCause = "not-extractable"
	LockProcessStart   LockCause = "process-start-date"
	LockNeverActivated LockCause = "revoked-before-activation"
	LockAttributes     LockCause = "attributes"
)

// ObjectLock records such a change for as long as an owner can undo it. Times are in Unix milliseconds.
type ObjectLock struct {
	Cause LockCause `cbor:"1,keyasint"`
	// At is the time of the first change that the lock covers.
	At int64 `cbor:"2,keyasint"`
	// Until is the end of the waiting period, or 0 if the change can be undone at any time; see Secret.CurrentLocks.
	Until int64 `cbor:"3,keyasint,omitempty"`

	// The previous values, if the cause does not imply them.
	ProcessStartAt int64             `cbor:"4,keyasint,omitempty"`
	Names          []ObjectName      `cbor:"5,keyasint,omitempty"`
	Links          []ObjectLink      `cbor:"6,keyasint,omitempty"`
	Attributes     []ObjectAttribute `cbor:"7,keyasint,omitempty"`

	// Recovered means that the object was destroyed and recovered with this lock. A repeated recovery must not undo it.
	Recovered bool `cbor:"8,keyasint,omitempty"`
}

// lockRule declares a lock cause. The state machine applies the rules, so changing one needs a protocol version.
type lockRule struct {
	cause LockCause
	// locks reports whether a change at the given time has this effect.
	locks func(old, next *KMIPObject, at int64) bool
	// keep, if set, stores previous values. undo reverts the change, and replaces lists instead of modifying them.
	keep func(l *ObjectLock, old *KMIPObject)
	undo func(o *KMIPObject, l *ObjectLock)
}

// UsageDecrypt is the Decrypt bit of Object.UsageMask.
const UsageDecrypt = 0x08

var lockRules = []lockRule{
	{
		cause: LockSensitive,
		locks: func(old, next *KMIPObject, _ int64) bool { return next.Sensitive && !old.Sensitive },
		undo:  func(o *KMIPObject, _ *ObjectLock) { o.Sensitive = false },
	},
	{
		cause: LockNotExtractable,
		locks: func(old, next *KMIPObject, _ int64) bool { return next.NotExtractable && !old.NotExtractable },
		undo:  func(o *KMIPObject, _ *ObjectLock) { o.NotExtractable = false },
	},
	{
		cause: LockProcessStart,
		locks: func(old, next *KMIPObject, at int64) bool {
			return next.UsageMask&UsageDecrypt != 0 && next.ProcessStartAt > max(old.ProcessStartAt, at)
		},
		keep: func(l *ObjectLock, old *KMIPObject) { l.ProcessStartAt = old.ProcessStartAt },
		undo: func(o *KMIPObject, l *ObjectLock) { o.ProcessStartAt = l.ProcessStartAt },
	},
	{
		// A revocation is never undone. With an activation date, the key decrypts like any other revoked key.
		cause: LockNeverActivated,
		locks: func(old, next *KMIPObject, _ int64) bool { return next.neverDecrypts() && !old.neverDecrypts() },
		undo:  func(o *KMIPObject, l *ObjectLock) { o.ActivationAt = cmp.Or(o.ActivationAt, l.At) },
	},
	{
		// Locate matches any attribute, and Decrypt reads the Cryptographic Parameters.
		cause: LockAttributes,
		locks: func(old, next *KMIPObject, _ int64) bool { return !next.hasListsOf(old) },
		keep:  func(l *ObjectLock, old *KMIPObject) { l.setLists(old) },
		undo: func(o *KMIPObject, l *ObjectLock) {
			all := l.Lists().withListsOf(o)
			o.Names, o.Links, o.Attributes = all.Names, all.Links, all.Attributes
		},
	},
}

func (o *KMIPObject) neverDecrypts() bool {
	return o.UsageMask&UsageDecrypt != 0 && o.State > ObjectActive && o.ActivationAt == 0
}

// Lists returns an object that has only the previous names, links and attributes.
func (l *ObjectLock) Lists() *KMIPObject {
	return &KMIPObject{Names: l.Names, Links: l.Links, Attributes: l.Attributes}
}

func (l *ObjectLock) setLists(o *KMIPObject) {
	l.Names, l.Links, l.Attributes = o.Names, o.Links, o.Attributes
}

// CurrentLocks returns a copy of a secret's locks. Postponing LocksDueAt postpones all their waiting periods.
func (s *Secret) CurrentLocks() []ObjectLock {
	locks, postponed := slices.Clone(s.Locks), s.LocksDueAt-earliestUntil(s.Locks)
	for i := range locks {
		if locks[i].Until != 0 {
			locks[i].Until += postponed
		}
	}
	return locks
}

// SetLocks replaces a secret's locks.
func (s *Secret) SetLocks(locks []ObjectLock) {
	if s.Locks, s.LocksDueAt = locks, earliestUntil(locks); len(locks) == 0 {
		s.Locks = nil
	}
}

func earliestUntil(locks []ObjectLock) (until int64) {
	for _, l := range locks {
		if l.Until != 0 && (until == 0 || l.Until < until) {
			until = l.Until
		}
	}
	return until
}

// LocksAfter returns the locks of a KMIP object after it changes to next at the given time. The function returns the
// Until field for each cause that the change has, or false if the change gets no lock. A repeated change keeps the
// earliest previous values and the later deadline. A lock whose change was reverted is dropped.
func (s *Secret) LocksAfter(next *KMIPObject, at int64, until func(LockCause) (int64, bool)) (locks []ObjectLock) {
	current := s.CurrentLocks()
	for _, rule := range lockRules {
		l := ObjectLock{Cause: rule.cause, At: at}
		i := slices.IndexFunc(current, func(l ObjectLock) bool { return l.Cause == rule.cause })
		end, allowed := until(rule.cause)
		switch changed := allowed && rule.locks(s.KMIP, next, at); {
		case changed && i >= 0:
			if l = current[i]; l.Until != 0 && (end == 0 || end > l.Until) {
				l.Until = end
			}
			if rule.cause == LockAttributes { // the object may have gained some since
				l.setLists(l.Lists().withListsOf(s.KMIP))
			}
		case changed:
			if l.Until = end; rule.keep != nil {
				rule.keep(&l, s.KMIP)
			}
		case i >= 0:
			l = current[i]
		default:
			continue
		}
		undone := *next
		if rule.undo(&undone, &l); rule.locks(&undone, next, l.At) {
			locks = append(locks, l)
		}
	}
	return locks
}

// Unlocked returns a copy of a KMIP object in which the changes that its locks record are undone.
func (s *Secret) Unlocked() *KMIPObject {
	o := *s.KMIP
	for _, l := range s.Locks {
		for _, rule := range lockRules {
			if rule.cause == l.Cause {
				rule.undo(&o, &l)
			}
		}
	}
	return &o
}

// hasListsOf reports whether o has every name, link and attribute value of another object, at any index.
func (o *KMIPObject) hasListsOf(other *KMIPObject) bool {
	return containsAll(o.Names, other.Names, sameName) &&
		containsAll(o.Links, other.Links, sameLink) && containsAll(o.Attributes, other.Attributes, sameAttribute)
}

// ListsWithout returns an object that has only those names, links and attribute values of o that another object lacks.
func (o *KMIPObject) ListsWithout(other *KMIPObject) *KMIPObject {
	return &KMIPObject{
		Names: without(o.Names, other.Names, sameName), Links: without(o.Links, other.Links, sameLink),
		Attributes: without(o.Attributes, other.Attributes, sameAttribute),
	}
}

func without[E any](list, other []E, same func(a, b E) bool) []E {
	return slices.DeleteFunc(slices.Clone(list), func(e E) bool { return containsAll(other, []E{e}, same) })
}

func sameName(a, b ObjectName) bool { return a.Value == b.Value && a.Type == b.Type }

func sameLink(a, b ObjectLink) bool { return a.ID == b.ID && a.Type == b.Type }

func sameAttribute(a, b ObjectAttribute) bool {
	return a.Name == b.Name && bytes.Equal(a.Value, b.Value)
}

func containsAll[E any](list, wanted []E, same func(a, b E) bool) bool {
	return !slices.ContainsFunc(wanted, func(w E) bool {
		return !slices.ContainsFunc(list, func(e E) bool { return same(e, w) })
	})
}

// withListsOf returns a copy of o to which the names, links and attributes of another object are added, as far as the
// limits allow. A name or link whose index is taken gets a free one. An attribute may allow only one instance, so it
// is omitted instead.
func (o *KMIPObject) withListsOf(other *KMIPObject) *KMIPObject {
	all := o.Clone()
	for _, n := range other.Names {
		if len(all.Names) < MaxObjectNames && !slices.ContainsFunc(all.Names, func(e ObjectName) bool { return e.Value == n.Value }) {
			for slices.ContainsFunc(all.Names, func(e ObjectName) bool { return e.Index == n.Index }) {
				n.Index++
			}
			all.Names = append(all.Names, n)
		}
	}
	for _, l := range other.Links {
		if len(all.Links) < MaxObjectLinks && !slices.ContainsFunc(all.Links, func(e ObjectLink) bool { return sameLink(e, l) }) {
			for slices.ContainsFunc(all.Links, func(e ObjectLink) bool { return e.Index == l.Index }) {
				l.Index++
			}
			all.Links = append(all.Links, l)
		}
	}
	for _, a := range other.Attributes {
		fits := len(all.Attributes) < MaxObjectAttributes && all.attributeBytes()+len(a.Name)+len(a.Value) <= MaxObjectAttributeBytes
		if fits && !slices.ContainsFunc(all.Attributes, func(e ObjectAttribute) bool { return e.Name == a.Name && e.Index == a.Index }) {
			all.Attributes = append(all.Attributes, a)
		}
	}
	return all
}
