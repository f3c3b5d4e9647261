package signingobjects

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// unusedSuccessor returns the object ID of the private key that must be deleted together with an application's rotated
// one, or "". The application may not know of that version, which would take over the label and keep using its quota.
// Errors are left to the deletion, which repeats the checks and audits them.
func (s *Service) unusedSuccessor(ctx context.Context, c *usecase.Call, ref keys.ObjectRef) string {
	if ref.Class != keys.PrivateKeyObject || s.base.BarrierOnce(ctx, c) != nil {
		return ""
	}

	w, err := s.identify(c, rbac.DeleteSigningObject)
	if err != nil {
		return ""
	}
	o, err := w.find(ref)
	if err != nil || !o.Modifiable || o.Version.ID == o.Key.ActiveKey {
		return ""
	}

	listed := w.listed(o.Key)
	if len(listed) != 2 || listed[0].ID != o.Key.ActiveKey {
		return ""
	}

	successor := listed[0]
	inherited := *successor
	inherited.InheritLabels(o.Version)
	relabeled := !successor.ObjectLabel(ref.Class).Equal(inherited.ObjectLabel(ref.Class))
	hasSigned := s.deps.Keyring.Usage(w.tenant, successor.ID).Protected > 0
	hasCertificate := len(w.tenant.CertificatesFor(successor.Context, keys.Sum(successor.Public))) > 0
	claimed := relabeled || hasCertificate || successor.Certified || successor.Imported
	if hasSigned || claimed {
		return ""
	}

	return keys.ObjectRef{Class: ref.Class, ID: successor.ID}.String()
}
