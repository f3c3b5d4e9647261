package state

import (
	"fmt"
	"iter"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// The lists of a tenant that can grow long, read one record after the other. Each begins at a span's first record without a look
// at those before it.

// ContextsIn iterates over the tenant's contexts in order of name.
func (t *TenantView) ContextsIn(s directory.Span) iter.Seq[*directory.Context] {
	return scan[directory.Context](t.view.txn, tableContexts, indexID, s, t.id)
}

// ObjectsIn iterates over the tenant's key objects in order of name.
func (t *TenantView) ObjectsIn(s directory.Span) iter.Seq[*keys.Object] {
	return scan[keys.Object](t.view.txn, tableObjects, indexID, s, t.id)
}

// ApplicationsIn iterates over the tenant's applications in order of id.
func (t *TenantView) ApplicationsIn(s directory.Span) iter.Seq[*directory.Application] {
	return scan[directory.Application](t.view.txn, tableApplications, indexTenant, s, t.id)
}

// UsersIn iterates over the tenant's users in order of name.
func (t *TenantView) UsersIn(s directory.Span) iter.Seq[*directory.User] {
	return scan[directory.User](t.view.txn, tableUsers, indexName, s, t.id)
}

// PoliciesIn iterates over the tenant's policies in order of name.
func (t *TenantView) PoliciesIn(s directory.Span) iter.Seq[*directory.Policy] {
	return scan[directory.Policy](t.view.txn, tablePolicies, indexID, s, t.id)
}

// InvitationsIn iterates over the tenant's invitations in order of id.
func (t *TenantView) InvitationsIn(s directory.Span) iter.Seq[*directory.Invitation] {
	return scan[directory.Invitation](t.view.txn, tableInvitations, indexID, s, t.id)
}

// ApprovalsIn iterates over the tenant's requests for approval in order of id.
func (t *TenantView) ApprovalsIn(s directory.Span) iter.Seq[*directory.Approval] {
	return scan[directory.Approval](t.view.txn, tableApprovals, indexID, s, t.id)
}

// ImportsIn iterates over the pairs that wait for a wrapped key in order of id.
func (t *TenantView) ImportsIn(s directory.Span) iter.Seq[*keys.Import] {
	return scan[keys.Import](t.view.txn, tableImports, indexID, s, t.id)
}

// VersionsBelow iterates over the versions of a key object, or with no object's name of a context's own key, newest first: those
// with a number below the given one, or with 0 all.
func (t *TenantView) VersionsBelow(context, object string, number uint32) iter.Seq[*keys.Version] {
	return func(yield func(*keys.Version) bool) {
		from := numberKey(number)
		if number == 0 {
			from = ":" // behind all digits
		}
		found, err := t.view.txn.ReverseLowerBound(tableVersions, indexContext, t.id, context, object, from)
		if err != nil {
			panic(fmt.Sprintf("cluster: seek key versions: %v", err)) // the schema is fixed
		}
		for next := found.Next(); next != nil; next = found.Next() {
			v := next.(*keys.Version)
			if v.Tenant != t.id || v.Context != context || v.Object != object || !yield(v) {
				return
			}
		}
	}
}

// contextOf names the context of a key object; empty when there is no such object.
func (t *TenantView) contextOf(object string) string {
	if o := t.Object(object); o != nil {
		return o.Context
	}
	return ""
}
