package secrets

import (
	"cmp"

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
		r.KeyID = auditVersion(number)
		return
	}

	for former := range tenant.SecretsIn(ref.Store, entity.Span{Prefix: ref.Path + ".deleted-"}) { // oldest first
		hadPath := former.FirstPath == ref.Path && !former.Erased
		if hadPath && tenant.SecretVersion(ref.Store, former.Path, number) != nil {
			r.Resource = former.Name()
			r.KeyID = auditVersion(number)
		}
	}
}
