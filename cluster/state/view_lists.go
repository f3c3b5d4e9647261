package state

import (
	"fmt"
	"iter"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file has iterators for a tenant's lists that can grow long. Each seeks directly to the first record of the
// requested range (a entity.Span).

// ContextsIn iterates over the tenant's contexts in order of name.
func (t *TenantView) ContextsIn(s entity.Span) iter.Seq[*entity.Context] {
	return scan[entity.Context](t.view.txn, tableContexts, indexID, s, t.id)
}

// NamedKeysIn iterates over the tenant's named keys in order of name.
func (t *TenantView) NamedKeysIn(s entity.Span) iter.Seq[*keys.NamedKey] {
	return scan[keys.NamedKey](t.view.txn, tableNamedKeys, indexID, s, t.id)
}

// ApplicationsIn iterates over the tenant's applications in order of ID.
func (t *TenantView) ApplicationsIn(s entity.Span) iter.Seq[*entity.Application] {
	return scan[entity.Application](t.view.txn, tableApplications, indexTenant, s, t.id)
}

// UsersIn iterates over the tenant's users in order of name.
func (t *TenantView) UsersIn(s entity.Span) iter.Seq[*entity.User] {
	return scan[entity.User](t.view.txn, tableUsers, indexName, s, t.id)
}

// PoliciesIn iterates over the tenant's policies in order of name.
func (t *TenantView) PoliciesIn(s entity.Span) iter.Seq[*entity.Policy] {
	return scan[entity.Policy](t.view.txn, tablePolicies, indexID, s, t.id)
}

// InvitationsIn iterates over the tenant's invitations in order of ID.
func (t *TenantView) InvitationsIn(s entity.Span) iter.Seq[*entity.Invitation] {
	return scan[entity.Invitation](t.view.txn, tableInvitations, indexID, s, t.id)
}

// ApprovalsIn iterates over the tenant's approval requests in order of ID.
func (t *TenantView) ApprovalsIn(s entity.Span) iter.Seq[*entity.Approval] {
	return scan[entity.Approval](t.view.txn, tableApprovals, indexID, s, t.id)
}

// ImportsIn iterates over the tenant's pending imports in order of ID.
func (t *TenantView) ImportsIn(s entity.Span) iter.Seq[*keys.Import] {
	return scan[keys.Import](t.view.txn, tableImports, indexID, s, t.id)
}

// VersionsBelow iterates over the versions of a named key, newest first. If the keyName argument is empty, it iterates
// over the versions of the context's own key. It yields only versions below the given number, or all versions if that
// number is 0.
func (t *TenantView) VersionsBelow(context, keyName string, number uint32) iter.Seq[*keys.Version] {
	return func(yield func(*keys.Version) bool) {
		from := numberKey(number)
		if number == 0 {
			from = ":" // sorts after all digits
		}

		found, err := t.view.txn.ReverseLowerBound(tableVersions, indexContext, t.id, context, keyName, from)
		if err != nil {
			panic(fmt.Sprintf("cluster: seek key versions: %v", err)) // the schema is fixed
		}

		for next := found.Next(); next != nil; next = found.Next() {
			v := next.(*keys.Version)
			sameKey := v.Tenant == t.id && v.Context == context && v.KeyName == keyName
			if !sameKey || !yield(v) {
				return
			}
		}
	}
}

// VersionNumbered returns the version of a named key with the given number, or nil. If keyName is empty, it uses the
// context's own key.
func (t *TenantView) VersionNumbered(context, keyName string, number uint32) (found *keys.Version) {
	for v := range t.VersionsBelow(context, keyName, number+1) {
		if v.Number != number {
			break
		}

		shadowsFound := found != nil && found.Shadowed && !v.Shadowed
		if found == nil || shadowsFound {
			found = v
		}
	}
	return found
}

// contextOf returns the context of a named key, or "" if the key does not exist.
func (t *TenantView) contextOf(keyName string) string {
	if o := t.NamedKey(keyName); o != nil {
		return o.Context
	}
	return ""
}
