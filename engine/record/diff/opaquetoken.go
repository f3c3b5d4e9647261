package diff

import (
	"time"

	"cryptoserve/engine/record/entity"
)

func opaqueToken(t *entity.OpaqueToken) *object {
	o := newObject("opaque-token", t.Tenant, t.ID, "")
	o.routine = t.Kind.Derived()
	set(o, "application", t.Application)
	set(o, "kind", t.Kind)
	set(o, "name", t.Name)
	set(o, "ttl", time.Duration(t.TTL)*time.Millisecond)
	o.time("not_after", t.NotAfter)
	set(o, "parent", t.Parent)
	return o
}
