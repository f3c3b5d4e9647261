package auditquery

import (
	"cmp"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

var errNoObject = fault.BadField("object", "must be context:NAME, key:NAME, secret:STORE/PATH or kmip:ID, and exist")

// asideKeys selects the contexts and named keys that have left their name to another.
var asideKeys = entity.Span{Prefix: entity.AsidePrefix}

// holder is an object that has or had a certain name.
type holder struct {
	name     string // the current one
	created  int64
	versions []*keys.Version
}

// resolveObject restricts q to the records of an existing object.
func resolveObject(tenant usecase.TenantView, object string, q *audit.Query) error {
	// Nodes that do not know identities search by name.
	switch kind, name, _ := strings.Cut(object, ":"); kind {
	case "context":
		q.Context, q.Identity = name, contextIdentity(tenant, name)
	case "key":
		q.KeyID, q.Identity = name, keyIdentity(tenant, name)
	case "secret":
		q.KeyID, q.Identity = name, secretIdentity(tenant, name)
	case "kmip":
		if o := tenant.KMIPObject(name); o != nil { // an imported object can have any ID
			q.KeyID, q.Identity = name, identityOf(name, name, []holder{{name: name, created: o.CreatedAt}})
			q.Identity.OtherKinds = []string{"context.", "crypto.", "key.", "policy.", "session.", "transit."}
		}
	}
	if q.Identity == nil {
		return errNoObject
	}
	return nil
}

func contextIdentity(tenant usecase.TenantView, name string) *audit.Identity {
	own := tenant.Context(name)
	if own == nil {
		return nil
	}
	var all []holder
	add := func(c *entity.Context) {
		if c == nil || c.FirstName() != own.FirstName() {
			return
		}
		h := holder{name: c.Name, created: c.CreatedAt, versions: tenant.ContextVersions(c.Name)}
		if k := tenant.NamedKey(c.Name); k != nil && k.Context == c.Name {
			h.versions = append(h.versions, tenant.NamedKeyVersions(k.Name)...)
		}
		all = append(all, h)
	}
	add(tenant.Context(own.FirstName()))
	for c := range tenant.ContextsIn(asideKeys) {
		add(c)
	}
	id := identityOf(name, own.FirstName(), all)
	id.Context = true
	return id
}

func keyIdentity(tenant usecase.TenantView, name string) *audit.Identity {
	own := tenant.NamedKey(name)
	if own == nil {
		return nil
	}
	var all []holder
	first := cmp.Or(own.FormerName, name)
	add := func(k *keys.NamedKey) {
		if k != nil && cmp.Or(k.FormerName, k.Name) == first {
			all = append(all, holder{name: k.Name, created: k.CreatedAt, versions: tenant.NamedKeyVersions(k.Name)})
		}
	}
	add(tenant.NamedKey(first))
	for k := range tenant.NamedKeysIn(asideKeys) {
		add(k)
	}
	id := identityOf(name, first, all)
	id.OtherKinds = []string{"context.", "kmip", "policy.", "secret", "session."}
	return id
}

func secretIdentity(tenant usecase.TenantView, name string) *audit.Identity {
	store, path := entity.SplitSecretName(name, tenant.SecretStore)
	own := tenant.Secret(store, path)
	if own == nil {
		return nil
	}
	id := &audit.Identity{}
	for _, t := range tenant.SecretTenures(own) {
		tenure := audit.Tenure{Name: t.Name, From: time.UnixMilli(t.From)}
		if t.To != 0 {
			tenure.To = time.UnixMilli(t.To)
		}
		id.Names = append(id.Names, tenure)
	}
	return id
}

// identityOf returns the identity of the object with the given name, among all that were created with the name first.
func identityOf(name, first string, all []holder) *audit.Identity {
	id, own := &audit.Identity{}, holder{}
	for _, h := range all {
		ids := &id.Foreign
		if h.name == name {
			own, ids = h, &id.Own
		}
		for _, v := range h.versions {
			*ids = append(*ids, v.ID)
		}
	}
	created := time.UnixMilli(own.created)
	if id.Names = []audit.Tenure{{Name: name, From: created}}; name == first {
		return id
	}
	var succeeded int64
	for _, h := range all {
		if h.created > own.created && (succeeded == 0 || h.created < succeeded) {
			succeeded = h.created
		}
	}
	lost := time.UnixMilli(cmp.Or(succeeded, own.created))
	id.Names = append(id.Names, audit.Tenure{Name: first, From: created, To: lost})
	return id
}
