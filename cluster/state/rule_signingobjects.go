package state

import (
	"cmp"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file has the writes that a signing grant allows. Each of them needs protocol version 6 to be encoded.

var signingObjectNotFound = rejection(fault.NotFound, "the signing object does not exist")

// signingTarget describes what a write under a signing grant affects. Its context is empty if that does not exist.
type signingTarget struct {
	tenant, context, creator string
	key                      *keys.NamedKey // nil for a certificate or a new key
}

// signingTargetOf returns false if a command is not such a write.
func signingTargetOf(txn *memdb.Txn, c command.Command) (signingTarget, bool) {
	switch c := c.(type) {
	case command.CreateKey:
		o := &c.NamedKey
		return signingTarget{tenant: o.Tenant, context: o.Context, creator: o.CreatedBy}, o.CreatedBy != ""
	case command.StoreCertificates:
		return signingTarget{tenant: c.Tenant, context: c.Context, creator: c.By}, true
	case command.LabelSigningObject:
		return objectTarget(txn, c.Tenant, c.Object), true
	case command.DeleteSigningObject:
		return objectTarget(txn, c.Tenant, c.Object), true
	case command.ScheduleDestruction:
		return objectTarget(txn, c.Tenant, keys.ObjectRef{Class: keys.PrivateKeyObject, ID: c.Key}), c.Delete
	default:
		return signingTarget{}, false
	}
}

func objectTarget(txn *memdb.Txn, tenantID string, object keys.ObjectRef) signingTarget {
	tenant := (&View{txn: txn}).Tenant(tenantID)
	if object.Class == keys.CertificateObject {
		if c := tenant.Certificate(object.ID); c != nil {
			return signingTarget{tenant: c.Tenant, context: c.Context, creator: c.CreatedBy}
		}
	} else if v := tenant.Version(object.ID); v != nil {
		if o := tenant.NamedKey(v.KeyName); o != nil {
			return signingTarget{o.Tenant, o.Context, o.CreatedBy, o}
		}
	}
	return signingTarget{}
}

// applySigningWrite applies an application's command if the application has a signing grant and created the target.
func applySigningWrite(txn *memdb.Txn, app *entity.Application, t signingTarget, c command.Command) command.Outcome {
	tenant := (&View{txn: txn}).Tenant(app.Tenant)
	suspended := func(v *keys.Version) bool { return v.State == keys.Suspended }
	blocked := func(o *keys.NamedKey) bool {
		return o.Disabled || slices.ContainsFunc(tenant.NamedKeyVersions(o.Name), suspended)
	}

	_, granted := app.SigningGrant(t.context)
	switch context := tenant.Context(t.context); {
	case t.context == "":
		return signingObjectNotFound
	case !granted || context == nil || t.tenant != app.Tenant || t.creator != app.ID:
		return writeNotGranted
	case context.Status != entity.Enabled, t.key != nil && blocked(t.key):
		return rejection(fault.KeyState, "the context or key is disabled or suspended")
	}

	switch c := c.(type) {
	case command.CreateKey:
		if out := checkSigningKeyRoom(txn, app, &c.NamedKey); out.Refused != 0 {
			return out
		}
	case command.StoreCertificates:
		if replacesOthersCertificate(txn, c) {
			return writeNotGranted
		}
	}

	return apply(txn, c)
}

// replacesOthersCertificate reports whether an application's command would delete a certificate although the
// application created neither it nor its key.
func replacesOthersCertificate(txn *memdb.Txn, c command.StoreCertificates) bool {
	tenant := (&View{txn: txn}).Tenant(c.Tenant)
	for _, next := range c.Certificates {
		key := keys.ObjectRef{Class: keys.PrivateKeyObject, ID: next.Follows}
		replaced := func(old *keys.Certificate) bool {
			return old.Follows == next.Follows && old.CreatedBy != c.By && !next.Repeats(old)
		}

		followsOthersKey := next.Follows != "" && objectTarget(txn, c.Tenant, key).creator != c.By
		if followsOthersKey && slices.ContainsFunc(tenant.CertificatesFor(c.Context, next.KeySum), replaced) {
			return true
		}
	}
	return false
}

// checkSigningKeyRoom checks an application's key quota, and that its request is not a replay from an erased key.
func checkSigningKeyRoom(txn *memdb.Txn, app *entity.Application, o *keys.NamedKey) command.Outcome {
	grant, _ := app.SigningGrant(o.Context)
	switch {
	case markedDeleted(txn, o.Tenant, erasedKeyMark(o.Name)):
		return rejection(fault.Conflict, "the signing key of this request was erased")
	case int64(countKeys(txn, tableNamedKeys, indexOwner, "", app.ID, o.Tenant, o.Context)) >= int64(grant.MaxKeys):
		return rejection(fault.Forbidden, "the application has reached its quota of signing keys")
	}
	return accepted
}

func namedKeyCreatorKey(o *keys.NamedKey) []string { return []string{o.CreatedBy, o.Tenant, o.Context} }

// erasedKeyMark returns the deletedRecord.Version that keeps the name of an erased signing key from being used again.
func erasedKeyMark(name string) string { return ">" + name }

func labelSigningObject(txn *memdb.Txn, c command.LabelSigningObject) command.Outcome {
	if !c.To.Valid() {
		return signingObjectInvalid
	}

	relabel := func(l *keys.ObjectLabel) {
		if c.SetLabel {
			l.Label = c.To.Label
		}
		if c.SetID {
			l.ID = c.To.ID
		}
	}

	switch c.Object.Class {
	case keys.PrivateKeyObject:
		return editObjects(txn, c.Tenant, c.Object.ID, func(o *keys.VersionObjects) { relabel(&o.Private) })
	case keys.PublicKeyObject:
		return editObjects(txn, c.Tenant, c.Object.ID, func(o *keys.VersionObjects) { relabel(&o.Public) })
	default:
		stored := first[keys.Certificate](txn, tableCertificates, indexID, c.Tenant, c.Object.ID)
		if stored == nil {
			return signingObjectNotFound
		}
		return replace(txn, tableCertificates, stored, func(n *keys.Certificate) {
			n.Follows = ""
			relabel(&n.Object)
		})
	}
}

func editObjects(txn *memdb.Txn, tenant, id string, edit func(*keys.VersionObjects)) command.Outcome {
	v := versionOf(txn, tenant, id)
	if v == nil || v.Objects == nil || v.State == keys.Destroyed {
		return signingObjectNotFound
	}

	objects := *v.Objects
	edit(&objects)
	return replace(txn, tableVersions, v, func(n *keys.Version) { n.Objects = &objects })
}

func deleteSigningObject(txn *memdb.Txn, c command.DeleteSigningObject) command.Outcome {
	if c.Object.Class == keys.PublicKeyObject {
		return editObjects(txn, c.Tenant, c.Object.ID, func(o *keys.VersionObjects) { o.PublicHidden = true })
	}

	stored := first[keys.Certificate](txn, tableCertificates, indexID, c.Tenant, c.Object.ID)
	if stored == nil {
		return signingObjectNotFound
	}

	drop(txn, tableCertificates, stored)
	return accepted
}

// deletePrivateKey implements command.ScheduleDestruction.Delete.
func deletePrivateKey(txn *memdb.Txn, v *keys.Version, c command.ScheduleDestruction) command.Outcome {
	tenant := (&View{txn: txn}).Tenant(v.Tenant)
	o := tenant.NamedKey(v.KeyName)
	if o == nil || !o.HasObjects(v) || v.State == keys.Suspended {
		return signingObjectNotFound
	}

	versions := tenant.NamedKeyVersions(o.Name)
	last := !slices.ContainsFunc(versions, func(other *keys.Version) bool { return !other.Is(v) && o.HasObjects(other) })
	for _, old := range versions {
		goesWithLast := last && old.State == keys.Deactivated && old.DestroyAt == 0
		if !old.Is(v) && !goesWithLast {
			continue
		}

		replace(txn, tableVersions, old, func(n *keys.Version) {
			if n.State == keys.Active {
				n.State = keys.Deactivated
				n.DeactivatedAt = c.At
				n.Deleted = true
			}
			n.DestroyAt, n.Destruction = newDestruction(txn, keys.ClientDestruction, c.At+c.Wait)
			n.Reason = cmp.Or(n.Reason, c.Reason)
		})
	}
	return accepted
}

// undeletePrivateKey edits a version whose destruction is being canceled. If only its deletion had deactivated it, it
// becomes active again, because a rotation would not give its certificates their key back. A withdrawn version does not.
func undeletePrivateKey(txn *memdb.Txn, v *keys.Version) {
	onlyDeleted := v.Deleted && !v.Withdrawn && v.State == keys.Deactivated
	if onlyDeleted && activeKey(txn, v) == v.ID {
		v.State = keys.Active
		v.DeactivatedAt = 0
	}
	v.Deleted = false
}

// releaseErasedSigningKey replaces a key that an application created with tombstones, once all its versions are
// destroyed. The key then no longer counts toward any quota.
func releaseErasedSigningKey(txn *memdb.Txn, tenantID, name string) {
	tenant := (&View{txn: txn}).Tenant(tenantID)
	o := tenant.NamedKey(name)
	if o == nil || o.CreatedBy == "" {
		return
	}

	versions := tenant.NamedKeyVersions(name)
	if !allDestroyed(versions) {
		return
	}

	for _, v := range versions {
		markDeleted(txn, v.Tenant, v.ID, v.DestroyedAt)
	}
	markDeleted(txn, o.Tenant, erasedKeyMark(firstKeyName(o)), 0)

	dropVersions(txn, versions)
	drop(txn, tableNamedKeys, o)
}
