package command

import (
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// CauseNameTaken is the Outcome.Cause of a write that gives a KMIP object the name of another one.
const CauseNameTaken fault.Cause = "name_taken"

// CreateKMIPObjects adds one KMIP object, or both objects of a key pair, to a KMIP store.
type CreateKMIPObjects struct {
	Objects []NewKMIPObject `cbor:"1,keyasint"`
}

// NewKMIPObject is an object together with its material, which is version 1 of a secret that does not exist yet.
type NewKMIPObject struct {
	Version entity.SecretVersion `cbor:"1,keyasint"`
	Object  entity.KMIPObject    `cbor:"2,keyasint"`
}

// UpdateKMIPObject replaces an object's metadata. It is a conflict unless Object.Revision is the current revision. It
// cannot change the description of the material or return to an earlier state. Of a destroyed object, it can only
// record a compromise. From protocol version 5 on, a change that makes the object unobtainable leaves a
// entity.ObjectLock.
type UpdateKMIPObject struct {
	Secret entity.SecretRef  `cbor:"1,keyasint"`
	Object entity.KMIPObject `cbor:"2,keyasint"`
	At     int64             `cbor:"3,keyasint"`
	// UndoUntil is the earliest time at which such a lock may expire.
	UndoUntil int64 `cbor:"4,keyasint,omitempty" since:"5"`
}

// RekeyKMIPObject atomically adds a symmetric key and updates the one that it replaces, which must be in the same store
// and give up its names. The rules of CreateKMIPObjects and UpdateKMIPObject apply.
type RekeyKMIPObject struct {
	Replaced    UpdateKMIPObject `cbor:"1,keyasint"`
	Replacement NewKMIPObject    `cbor:"2,keyasint"`
}

// ExpireKMIPLocks drops the locks that are due at the given time from up to 1,000 of a tenant's KMIP objects. The
// changes that they record become permanent.
type ExpireKMIPLocks struct {
	Tenant string `cbor:"1,keyasint"`
	At     int64  `cbor:"2,keyasint"`
}

// DestroyKMIPObject makes an object's material unreadable, frees its names and schedules its erasure for At+Wait. If
// Revision is not 0, it must be the current revision.
type DestroyKMIPObject struct {
	Secret   entity.SecretRef `cbor:"1,keyasint"`
	Revision uint64           `cbor:"2,keyasint,omitempty"`
	At       int64            `cbor:"3,keyasint"`
	Wait     int64            `cbor:"4,keyasint,omitempty"`
	Reason   string           `cbor:"5,keyasint,omitempty"`
	// Force is as in ScheduleDestruction.
	Force bool `cbor:"6,keyasint,omitempty" since:"9"`
}

// Approval implements Approvable.
func (c DestroyKMIPObject) Approval() (entity.ApprovalAction, string) {
	return entity.ActionDestroyKey, c.Secret.Tenant
}

// Impact implements Approvable.
func (c DestroyKMIPObject) Impact() Impact {
	return Impact{Operation: "kmip-object.destroy", Target: c.Secret.Path}
}

// WaitingPeriod implements Delayed.
func (c DestroyKMIPObject) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c DestroyKMIPObject) StartingAt(at int64) Command {
	c.At = at
	return c
}

// RecoverKMIPObject returns a destroyed object that is not yet erased to its previous state. If another object has
// taken one of its names, the recovered object gets the name "NAME (ID)" instead.
type RecoverKMIPObject struct {
	Secret entity.SecretRef `cbor:"1,keyasint"`
	At     int64            `cbor:"2,keyasint"`
	// Unlock also undoes the changes that the object's locks record. The object then need not be destroyed. A previous
	// name that is taken stays in its lock.
	Unlock bool `cbor:"3,keyasint,omitempty" since:"5"`
}

// MaxDestroyedObjects is the number of objects that one DestroyKMIPObjects command destroys. It bounds the time for
// which the command delays other writes.
const MaxDestroyedObjects = 10_000

// DestroyKMIPObjects is like DestroyKMIPObject for up to MaxDestroyedObjects of a store's live objects. It spares those
// created after CreatedThrough, so that an approval never covers an object that is newer than the request.
type DestroyKMIPObjects struct {
	Tenant         string `cbor:"1,keyasint"`
	Store          string `cbor:"2,keyasint"`
	CreatedThrough int64  `cbor:"3,keyasint"`
	At             int64  `cbor:"4,keyasint"`
	Wait           int64  `cbor:"5,keyasint,omitempty"`
	Reason         string `cbor:"6,keyasint,omitempty"`
	// Force is as in ScheduleDestruction. The command then also covers the objects that await their erasure.
	Force bool `cbor:"7,keyasint,omitempty" since:"9"`
}

// SecretVersionIndex looks up the secret versions of a tenant.
type SecretVersionIndex interface {
	SecretVersion(store, path string, number uint32) *entity.SecretVersion
}

// Covers reports whether the command changes a record of its store, apart from the limit on their number.
func (c DestroyKMIPObjects) Covers(index SecretVersionIndex, s *entity.Secret) bool {
	switch {
	case s.KMIP == nil || s.CreatedAt > c.CreatedThrough:
		return false
	case !s.KMIP.Destroyed():
		return true
	case !c.Force:
		return false
	}

	v := index.SecretVersion(s.Store, s.Path, 1)
	return v != nil && v.Destruction != keys.Destruction{Kind: keys.ForcedDestruction, Due: v.DestroyAt}
}

// Approval implements Approvable.
func (c DestroyKMIPObjects) Approval() (entity.ApprovalAction, string) {
	return entity.ActionDestroyKey, c.Tenant
}

// Impact implements Approvable.
func (c DestroyKMIPObjects) Impact() Impact {
	return Impact{Operation: "kmip-object.destroy-all", Target: c.Store, CreatedThrough: c.CreatedThrough}
}

// WaitingPeriod implements Delayed.
func (c DestroyKMIPObjects) WaitingPeriod() time.Duration { return milliseconds(c.Wait) }

// StartingAt implements Delayed.
func (c DestroyKMIPObjects) StartingAt(at int64) Command {
	c.At = at
	return c
}

// MarkKMIPObjectRead clears Object.Fresh. It keeps the revision, so that a read never makes a write fail.
type MarkKMIPObjectRead struct {
	Secret entity.SecretRef `cbor:"1,keyasint"`
}
