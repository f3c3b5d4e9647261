package state

import (
	"reflect"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

var (
	kmipObjectNotFound = rejection(fault.NotFound, "the KMIP object does not exist")
	kmipObjectInvalid  = rejection(fault.Malformed, "the KMIP object is not valid")
	kmipObjectChanged  = rejection(fault.Conflict, "the KMIP object was changed concurrently")
)

// kmipObjectOf returns the secret of a KMIP object, even if it is a tombstone, or nil.
func kmipObjectOf(txn *memdb.Txn, r entity.SecretRef) *entity.Secret {
	if s := secretOf(txn, r); s != nil && s.KMIP != nil {
		return s
	}
	return nil
}

// withObject returns a copy of a secret that holds the next revision of its object.
func withObject(s *entity.Secret, o *entity.KMIPObject, at int64) *entity.Secret {
	object := *o
	object.Revision = s.KMIP.Revision + 1

	next := *s
	next.KMIP = &object
	next.UpdatedAt = at
	return &next
}

func createKMIPObjects(txn *memdb.Txn, c command.CreateKMIPObjects) command.Outcome {
	if len(c.Objects) == 0 || len(c.Objects) > 2 {
		return kmipObjectInvalid
	}
	if len(c.Objects) == 2 {
		a := &c.Objects[0]
		b := &c.Objects[1]
		inOneStore := a.Version.Tenant == b.Version.Tenant && a.Version.Store == b.Version.Store
		if !inOneStore || a.Version.Path == b.Version.Path || !keyPair(a.Object.Type, b.Object.Type) {
			return kmipObjectInvalid
		}
	}

	var (
		records []*entity.Secret
		bytes   int
	)
	for _, n := range c.Objects {
		s := newKMIPObject(n)
		if out := checkNewKMIPObject(txn, s, &n.Version); out.Refused != 0 {
			return out
		}
		if out := checkObjectNames(txn, s); out.Refused != 0 {
			return out
		}

		records = append(records, s)
		bytes += objectBytes(s) + n.Version.Size
	}
	if out := checkObjectQuota(txn, records[0].SecretRef, len(records), bytes); out.Refused != 0 {
		return out
	}

	for i, s := range records {
		putKMIPObject(txn, s, c.Objects[i].Version)
	}
	return accepted
}

func newKMIPObject(n command.NewKMIPObject) *entity.Secret {
	v := n.Version
	o := n.Object
	o.Revision = 1

	return &entity.Secret{
		SecretRef: v.SecretRef,
		Versions:  1,
		CreatedAt: v.CreatedAt,
		CreatedBy: v.CreatedBy,
		UpdatedAt: v.CreatedAt,
		KMIP:      &o,
	}
}

func putKMIPObject(txn *memdb.Txn, s *entity.Secret, material entity.SecretVersion) {
	material.KMIP = true
	put(txn, tableSecrets, s)
	put(txn, tableSecretVersions, &material)
}

func checkNewKMIPObject(txn *memdb.Txn, s *entity.Secret, v *entity.SecretVersion) command.Outcome {
	store := secretStoreOf(txn, s.Tenant, s.Store)
	generation, _ := keys.SealedUnder(v.Sealed)

	switch {
	case store == nil:
		return secretStoreNotFound
	case !store.KMIP:
		return secretStoreKind
	case entity.CheckSecretPath(s.Store, s.Path) != nil || !validKey(s.CreatedBy) || s.CreatedAt <= 0,
		v.Number != 1 || !validNewSecretVersion(txn, v),
		s.KMIP.Check() != nil || s.KMIP.Destroyed() || s.KMIP.Erased:
		return kmipObjectInvalid
	case s.KMIP.Imported && objectIDTaken(txn, s.SecretRef):
		return kmipObjectIDTaken
	case secretOf(txn, s.SecretRef) != nil || !mayProtect(txn, s.Tenant, generation):
		return kmipObjectChanged
	}
	return accepted
}

func updateKMIPObject(txn *memdb.Txn, c command.UpdateKMIPObject) command.Outcome {
	s, next, out := updatedKMIPObject(txn, c)
	if out.Refused != 0 {
		return out
	}
	if out := checkObjectQuota(txn, s.SecretRef, 0, objectBytes(next)-objectBytes(s)); out.Refused != 0 {
		return out
	}

	recount(txn, tableSecrets, s, next)
	return accepted
}

// updatedKMIPObject returns an object's record before and after an update. It checks everything but the quotas.
func updatedKMIPObject(txn *memdb.Txn, c command.UpdateKMIPObject) (s, next *entity.Secret, _ command.Outcome) {
	s = kmipObjectOf(txn, c.Secret)
	o := &c.Object
	switch {
	case s == nil:
		return nil, nil, kmipObjectNotFound
	case o.Revision != s.KMIP.Revision:
		return nil, nil, kmipObjectChanged
	}

	revertsState := o.State < s.KMIP.State
	changesMaterial := !reflect.DeepEqual(o.ObjectMaterial, s.KMIP.ObjectMaterial)
	changesDestruction := o.DestroyedAt != s.KMIP.DestroyedAt || o.Erased != s.KMIP.Erased
	switch {
	case c.At <= 0 || o.Check() != nil,
		revertsState || changesMaterial || changesDestruction,
		o.Destroyed() && o.State != entity.ObjectCompromised:
		return nil, nil, kmipObjectInvalid
	case o.Erased:
		o = o.Tombstone()
	case o.Destroyed():
		o = withRevocationOf(s.KMIP, o)
	}

	next = withObject(s, o, c.At)
	next.KMIP.Fresh = o.Fresh && s.KMIP.Fresh // MarkKMIPObjectRead keeps the revision
	recordLocks(txn, s, next, c)
	return s, next, checkObjectNames(txn, next)
}

func rekeyKMIPObject(txn *memdb.Txn, c command.RekeyKMIPObject) command.Outcome {
	old, replaced, out := updatedKMIPObject(txn, c.Replaced)
	if out.Refused != 0 {
		return out
	}

	s := newKMIPObject(c.Replacement)
	material := c.Replacement.Version
	inOneStore := s.Tenant == old.Tenant && s.Store == old.Store
	bothSymmetric := old.KMIP.Type == entity.ObjectSymmetricKey && s.KMIP.Type == entity.ObjectSymmetricKey
	if !inOneStore || old.KMIP.Destroyed() || len(replaced.KMIP.Names) > 0 || !bothSymmetric {
		return kmipObjectInvalid
	}

	for _, out := range []command.Outcome{
		checkNewKMIPObject(txn, s, &material),
		checkObjectNames(txn, &entity.Secret{SecretRef: old.SecretRef, KMIP: s.KMIP}), // the old key's names are free
		checkObjectQuota(txn, s.SecretRef, 1, objectBytes(s)+material.Size+objectBytes(replaced)-objectBytes(old)),
	} {
		if out.Refused != 0 {
			return out
		}
	}

	recount(txn, tableSecrets, old, replaced)
	putKMIPObject(txn, s, material)
	return accepted
}

// withRevocationOf returns a copy of o with the state of another revision, and with the dates and reason of that state.
func withRevocationOf(o, other *entity.KMIPObject) *entity.KMIPObject {
	next := *o
	next.State = other.State
	next.ActivationAt = other.ActivationAt
	next.DeactivationAt = other.DeactivationAt
	next.CompromisedAt = other.CompromisedAt
	next.CompromiseOccurredAt = other.CompromiseOccurredAt
	next.RevocationCode = other.RevocationCode
	next.RevocationMessage = other.RevocationMessage
	return &next
}

func markKMIPObjectRead(txn *memdb.Txn, c command.MarkKMIPObjectRead) command.Outcome {
	s := kmipObjectOf(txn, c.Secret)
	if s == nil {
		return kmipObjectNotFound
	}

	o := *s.KMIP
	o.Fresh = false
	return amend(txn, tableSecrets, s, func(n *entity.Secret) { n.KMIP = &o })
}

// mayWriteObjects reports whether an application's grants cover all KMIP objects that a command writes. The target of a
// guarded command names only one.
func mayWriteObjects(app *entity.Application, c command.Command) bool {
	denied := func(r entity.SecretRef) bool {
		_, write := app.SecretAccess(r.Store, r.Path)
		return !write || r.Tenant != app.Tenant
	}

	switch c := c.(type) {
	case command.CreateKMIPObjects:
		return !slices.ContainsFunc(c.Objects, func(n command.NewKMIPObject) bool { return denied(n.Version.SecretRef) })
	case command.UpdateKMIPObject:
		return !denied(c.Secret)
	case command.RekeyKMIPObject:
		return !denied(c.Replaced.Secret) && !denied(c.Replacement.Version.SecretRef)
	case command.DestroyKMIPObject:
		return !denied(c.Secret)
	case command.DestroyKMIPObjects, command.RecoverKMIPObject, command.ExpireKMIPLocks:
		return false
	default:
		return true
	}
}
