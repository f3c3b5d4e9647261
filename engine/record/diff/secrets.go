package diff

import (
	"fmt"
	"maps"
	"slices"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func describeSecrets(record any) *object {
	switch r := record.(type) {
	case *entity.SecretStore:
		o := newObject("secret-store", r.Tenant, r.ID, r.Name)
		o.mark("kmip", r.KMIP)
		describeSecretSettings(o, r.RequireCAS, r.Retention)
		o.mark("unversioned", r.Unversioned)
		return o
	case *entity.Secret:
		if r.KMIP != nil {
			return describeKMIPObject(r)
		}
		o := newObject("secret", r.Tenant, r.Name(), "")
		o.mark("removed", r.Removed)
		o.mark("imported", r.Imported)
		if r.Origin != nil {
			describeSource(o, r.Origin.Source)
			o.time("source_created_at", r.Origin.CreatedAt)
			set(o, "version_offset", r.Origin.Offset)
		}
		describeSecretSettings(o, r.RequireCAS, r.Retention)
		// Clients copy arbitrary annotations into labels, so the log shows only that they changed.
		var labels []byte
		for _, name := range slices.Sorted(maps.Keys(r.Labels)) {
			labels = fmt.Appendf(labels, "%q%q", name, r.Labels[name])
		}
		o.hidden("labels", string(labels))
		return o
	case *entity.SecretVersion:
		o := newObject("secret-version", r.Tenant, r.Name(), fmt.Sprintf("v%d", r.Number))
		o.time("deleted_at", r.DeletedAt)
		o.time("destroy_at", r.DestroyAt)
		o.mark("forced", r.DestructionKind() == keys.ForcedDestruction)
		o.time("expires_at", r.ExpiresAt)
		o.mark("pruned", r.Pruned)
		o.mark("recovered", r.Recovered)
		o.note("reason", r.Reason)
		return o
	default:
		return describeCluster(record)
	}
}

func describeSource(o *object, s entity.ImportSource) {
	o.note("source", s.Mount)
	o.note("source_name", s.Name)
}

func describeSecretSettings(o *object, requireCAS bool, r entity.SecretRetention) {
	o.mark("require_cas", requireCAS)
	set(o, "max_versions", r.MaxVersions)
	set(o, "delete_version_after", r.Lifetime())
}
