package tenants

import (
	"strings"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// nameAffected adds the object that a request would destroy to the record of a decision, so that the object's history
// lists it. The record's resource is the request.
func nameAffected(r *audit.Record, tenant usecase.TenantView, a *entity.Approval) {
	cmd, _ := command.Decode(a.Command) // nil if this node cannot decode it
	impact := command.ImpactOf(cmd)

	switch impact.Operation {
	case "key.destroy":
		r.KeyID = impact.Target
		if v := tenant.Version(impact.Target); v != nil {
			r.Context = v.Context
		}
	case "transit.delete":
		r.Context = impact.Target
	case "kmip-object.destroy":
		r.KeyID = impact.Target
	case "secret.destroy":
		r.KeyID = impact.Target[:max(0, strings.LastIndexByte(impact.Target, '@'))]
	}
}
