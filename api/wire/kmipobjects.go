package wire

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Values of SecretStore.Kind.
const (
	StoreKindKV   = "kv"
	StoreKindKMIP = "kmip"
)

// AlgorithmAndBits describes the object's algorithm for display, as in "AES 256". It is empty if there is none.
func (o *KMIPObject) AlgorithmAndBits() string {
	if o.Algorithm == "" || o.Bits == 0 {
		return o.Algorithm
	}
	return o.Algorithm + " " + strconv.FormatUint(uint64(o.Bits), 10)
}

// LockCauses returns the cause of each of the object's locks.
func (o *KMIPObject) LockCauses() (causes []string) {
	for _, l := range o.Locks {
		causes = append(causes, l.Cause)
	}
	return causes
}

// ExportRestrictions names the attributes that keep clients from fetching the object.
func (o *KMIPObject) ExportRestrictions() (names []string) {
	if o.Sensitive {
		names = append(names, "sensitive")
	}
	if o.NotExtractable {
		names = append(names, "not-extractable")
	}
	return names
}

// String formats the attribute for display, as in x-host="esx1".
func (a KMIPAttribute) String() string { return a.Name + "=" + strconv.Quote(a.Value) }

func joinKMIPAttributes(list []KMIPAttribute) string {
	texts := make([]string, len(list))
	for i, a := range list {
		texts[i] = a.String()
	}
	return strings.Join(texts, ", ")
}

// UndoEffect describes for display what undoing the lock does.
func (l *KMIPLock) UndoEffect() string {
	switch {
	case l.Cause == "sensitive":
		return "The undo clears Sensitive, so clients can export the key material unless another restriction remains."
	case l.Cause == "not-extractable":
		return "The undo sets Extractable, so clients can export the key material unless another restriction remains."
	case l.Cause == "process-start-date":
		return "The undo restores the previous Process Start Date, so the key can decrypt from that date."
	case l.Cause == "revoked-before-activation":
		return "The undo lets the key decrypt. It stays revoked."
	case len(l.Restores) == 0:
		return "The undo restores the previous values."
	case len(l.Replaces) == 0:
		return "The undo restores " + joinKMIPAttributes(l.Restores) + "."
	default:
		return "The undo restores " + joinKMIPAttributes(l.Restores) + ", and replaces " + joinKMIPAttributes(l.Replaces) + "."
	}
}

// NameWarnings describes each of the object's name conflicts and its fix for display.
func (o *KMIPObject) NameWarnings() (warnings []string) {
	for _, c := range o.NameConflicts {
		restores := func(l KMIPLock) bool { return slices.Contains(l.Restores, KMIPAttribute{Name: "Name", Value: c.Name}) }
		next := "have a client rename this object"
		if o.DestroyedAt != "" && slices.Contains(o.Names, c.Name) || slices.ContainsFunc(o.Locks, restores) {
			next = "recover or unlock this object"
		}
		warnings = append(warnings, fmt.Sprintf("Object %s has the name %q, so Locate returns that object, and recovery names "+
			"this one %q. To get the name back, destroy that object or have a client rename it, then %s.",
			c.Object, c.Name, c.Name+" ("+o.ID+")", next))
	}
	return warnings
}

// RecoveryWarnings describes for display what a recovery that returned this object has left undone.
func (o *KMIPObject) RecoveryWarnings() []string {
	if len(o.Locks) == 0 {
		return o.NameWarnings()
	}
	return append(o.NameWarnings(), "Locks remain: "+strings.Join(o.LockCauses(), ", ")+". An owner can undo them "+
		"with 'cryptoserve kmip object unlock ID'.")
}
