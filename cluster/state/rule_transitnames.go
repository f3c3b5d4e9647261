package state

import (
	"bytes"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// From protocol version 5 on, a new transit key can take the name of a deleted one, which is then set aside: it moves to
// its entity.Context.AsideName. Grants, other named keys and imported upstream keys stay with the name. Policies and
// budget limits apply to both keys.

var (
	transitNameTaken = rejection(fault.Conflict, "a key with this name exists already")
	asideNameUsed    = rejection(fault.Malformed, "the name is reserved for a transit key that was set aside; choose another name")
)

// deletedTransitKey returns the deleted transit key that a new key with the name would replace, or nil.
func deletedTransitKey(txn *memdb.Txn, tenant, name string) *entity.Context {
	c := first[entity.Context](txn, tableContexts, indexID, tenant, name)
	if c != nil && c.TransitDeleted() && since5(txn) {
		return c
	}
	return nil
}

// ownNamedKey returns the named key of a transit key whose type is not symmetric, and otherwise nil.
func ownNamedKey(txn *memdb.Txn, c *entity.Context) *keys.NamedKey {
	o := first[keys.NamedKey](txn, tableNamedKeys, indexID, c.Tenant, c.Name)
	inContext := o != nil && o.Context == c.Name
	if !inContext || c.Transit == nil || c.Transit.Type.Symmetric() {
		return nil
	}
	return o
}

// ownVersions returns the versions of a context's own key and of its ownNamedKey.
func ownVersions(txn *memdb.Txn, c *entity.Context) []*keys.Version {
	tenant := (&View{txn: txn}).Tenant(c.Tenant)
	if ownNamedKey(txn, c) == nil {
		return tenant.ContextVersions(c.Name)
	}
	return slices.Concat(tenant.ContextVersions(c.Name), tenant.NamedKeyVersions(c.Name))
}

func nameIsFree(txn *memdb.Txn, tenant, name string) bool {
	t := (&View{txn: txn}).Tenant(tenant)
	return t.Context(name) == nil && t.NamedKey(name) == nil
}

// outOfService reports whether an administrator has disabled a transit key or suspended one of its versions.
func outOfService(txn *memdb.Txn, c *entity.Context) bool {
	o := ownNamedKey(txn, c)
	namedKeyDisabled := o != nil && o.Disabled
	if c.Status != entity.Enabled || namedKeyDisabled {
		return true
	}

	return slices.ContainsFunc(ownVersions(txn, c), func(v *keys.Version) bool { return v.State == keys.Suspended })
}

// checkSetAside checks that a transit key may leave its name to another.
func checkSetAside(txn *memdb.Txn, c *entity.Context) command.Outcome {
	switch {
	case outOfService(txn, c):
		return rejection(fault.KeyState, "the deleted key with this name is disabled or suspended; ask an administrator to lift that")
	case !nameIsFree(txn, c.Tenant, c.AsideName()),
		first[keys.NamedKey](txn, tableNamedKeys, indexID, c.Tenant, c.Name) != ownNamedKey(txn, c):
		return transitNameTaken
	}
	return accepted
}

// claimTransitName checks that a new transit key can have its name. If it replaces the deleted key "old", claimTransitName
// also gives it that key's administrative settings. It writes nothing.
func claimTransitName(txn *memdb.Txn, c, old *entity.Context) command.Outcome {
	switch {
	case entity.IsAsideName(c.Name) && since5(txn):
		return asideNameUsed
	case old == nil && nameIsFree(txn, c.Tenant, c.Name):
		return accepted
	case old == nil:
		return transitNameTaken
	}

	c.InheritSettings(old)
	if !c.AllowsOwnAlgorithm() {
		return rejection(fault.AlgorithmDisallowed, "the algorithm policy for this name does not allow the key type; choose another type")
	}

	editTransitKey(c).Recreated = true
	c.Revision = old.Revision + 1                   // a concurrent ChangeContext is meant for the old key
	c.CreatedAt = max(c.CreatedAt, old.CreatedAt+1) // see command.RestoreWrite.Context

	return checkSetAside(txn, old)
}

// renameKey moves a context with its own named key and versions to a free name, and returns the new record. The stamps
// stay, because a restore compares a key with itself under either name.
func renameKey(txn *memdb.Txn, c *entity.Context, name string) *entity.Context {
	former := func(original string) string {
		if original == name {
			return ""
		}
		return original
	}

	for _, v := range ownVersions(txn, c) {
		amend(txn, tableVersions, v, func(n *keys.Version) {
			n.Context = name
			n.FormerContext = former(v.CreatedIn())
			if n.KeyName != "" {
				n.KeyName = name
			}
		})
	}

	next := *c
	next.Name = name
	next.FormerName = former(c.FirstName())

	if o := ownNamedKey(txn, c); o != nil {
		moved := *o
		moved.Name = name
		moved.Context = name
		moved.FormerName = next.FormerName
		swap(txn, tableNamedKeys, o, &moved)
	}

	swap(txn, tableContexts, c, &next)
	return &next
}

// releaseErasedKey removes the records of a deleted transit key once all its versions are destroyed. If a grant or an
// administrator's setting must pass to the next key of that name, they stay, but no longer count against the creator.
// A running restore keeps its plan, because contextCreatedAt guards the steps that refer to the name.
func releaseErasedKey(txn *memdb.Txn, tenant, name string) {
	c := deletedTransitKey(txn, tenant, name)
	if c == nil {
		return
	}

	for v := range (&View{txn: txn}).Tenant(tenant).VersionsInContext(name) {
		if v.State != keys.Destroyed && ofTransitKey(c, v) {
			return
		}
	}

	var settings entity.Context
	settings.InheritSettings(c)
	customized := !bytes.Equal(encodedRecord(&settings), encodedRecord(&entity.Context{Status: entity.Enabled}))

	stays := c.FormerName == "" && (customized || outOfService(txn, c))
	if !stays {
		out := removeEmptyContext(txn, c)
		stays = out.Refused != 0
	}
	if stays {
		amend(txn, tableContexts, c, func(n *entity.Context) { editTransitKey(n).CreatedBy = "" })
	}
}
