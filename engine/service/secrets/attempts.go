package secrets

import (
	"cmp"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// attributeMiss names the version that an authorized read needed, if it is still stored although applications no longer
// see it: it was displaced, or its secret was removed. Number 0 selects the current version.
func attributeMiss(r *audit.Record, tenant usecase.TenantView, ref Ref, number uint32) {
	record := tenant.Secret(ref.Store, ref.Path)
	if record == nil {
		return
	}

	number = cmp.Or(number, record.Versions)
	if tenant.SecretVersion(ref.Store, ref.Path, number) != nil {
		r.KeyID = audit.SecretKeyID(number)
		return
	}

	for former := range tenant.SecretsIn(ref.Store, entity.Span{Prefix: record.AsidePrefix()}) { // oldest first
		hadPath := former.FirstPath == ref.Path && !former.Erased
		if hadPath && tenant.SecretVersion(ref.Store, former.Path, number) != nil {
			r.Resource = former.Name()
			r.KeyID = audit.SecretKeyID(number)
		}
	}
}

// noteMetadataMiss counts an application's request for metadata as an attempt if the secret's last version awaits erasure.
// A client that checks the metadata first never requests that version.
func noteMetadataMiss(r *audit.Record, c *usecase.Call, a access, ref Ref) {
	record := a.Secret(ref.Store, ref.Path)
	mayRead := a.app != nil && rbac.ApplicationMaySecret(c.Subject, a.app, rbac.ReadSecret, ref.Store, ref.Path)
	if record == nil || record.KMIP != nil || !mayRead {
		return
	}

	if last := a.SecretVersion(ref.Store, ref.Path, record.Versions); last != nil && last.DestroyAt != 0 {
		usecase.Miss{Resource: record.Name(), KeyID: audit.SecretKeyID(last.Number)}.Mark(r)
	}
}
