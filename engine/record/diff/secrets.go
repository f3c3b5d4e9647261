package diff

import (
	"fmt"
	"maps"
	"slices"

	"cryptoserve/engine/record/directory"
)

func describeSecrets(record any) *object {
	switch r := record.(type) {
	case *directory.SecretStore:
		o := newObject("secret-store", r.Tenant, r.ID, r.Name)
		o.mark("kmip", r.KMIP)
		o.mark("unversioned", r.Unversioned)
		return o
	case *directory.Secret:
		if r.Object != nil {
			return describeKMIPObject(r)
		}
		o := newObject("secret", r.Tenant, r.Name(), "")
		o.mark("removed", r.Removed)
		o.mark("require_cas", r.RequireCAS)
		// Clients copy arbitrary annotations into labels, so the log shows only that they changed.
		var labels []byte
		for _, name := range slices.Sorted(maps.Keys(r.Labels)) {
			labels = fmt.Appendf(labels, "%q%q", name, r.Labels[name])
		}
		o.hidden("labels", string(labels))
		return o
	case *directory.SecretVersion:
		o := newObject("secret-version", r.Tenant, r.Name(), fmt.Sprintf("v%d", r.Number))
		o.time("deleted_at", r.DeletedAt)
		o.time("destroy_at", r.DestroyAt)
		o.note("reason", r.Reason)
		return o
	default:
		return describeCluster(record)
	}
}
