package signingobjects

import (
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// noteMisses counts an application's fruitless search by label, ID or handle as an attempt to use the matching versions
// that await erasure. They have no objects, so a PKCS#11 client never requests a signature with them.
func (s *Service) noteMisses(c *usecase.Call, r *audit.Record, f *Filter, list usecase.List[*Object]) error {
	namesObject := f.Label != nil || f.ID != nil || f.Object != ""
	if c.Subject.Kind != rbac.KindApplication || !namesObject {
		return nil
	}
	for range list {
		return nil
	}

	var misses []usecase.Miss
	for v := range s.base.Store.View().Tenant(c.Tenant()).VersionsInContext(r.Context) {
		hadObjects := v.KeyName != "" && keys.Certifiable(v.Algorithm)
		if v.DestroyAt != 0 && hadObjects && f.wouldMatch(v) {
			misses = append(misses, usecase.Miss{Resource: v.KeyName, KeyID: v.ID})
		}
		if len(misses) == usecase.MaxMisses {
			break
		}
	}
	return s.base.NoteMisses(c, r, misses)
}

// wouldMatch reports whether the filter selects an object of a version, by its plain or its numbered label.
func (f *Filter) wouldMatch(v *keys.Version) bool {
	return slices.ContainsFunc([]keys.ObjectClass{keys.PrivateKeyObject, keys.PublicKeyObject}, func(class keys.ObjectClass) bool {
		stored := v.ObjectLabel(class)
		numbered := keys.DisplayedLabel(v, class, nil)

		hasLabel := f.Label == nil || *f.Label == stored.Label || *f.Label == numbered.Label
		hasHandle := f.Object == "" || keys.ParseObjectRef(f.Object) == keys.ObjectRef{Class: class, ID: v.ID}
		return f.wants(class) && f.mayMatch(stored) && hasLabel && hasHandle
	})
}
