package namedkeys

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// certifyBeforeVersion7 does for an application's key what command.RotateKey itself does from cluster protocol version 7
// on. The version already counts as certified, so the write grants nothing, even if the rotation then fails.
func (s *Service) certifyBeforeVersion7(ctx context.Context, c *usecase.Call, r audit.Record, o *keys.NamedKey) error {
	view := s.store.View()
	tenant := view.Tenant(o.Tenant)
	active := tenant.Version(o.ActiveKey)
	if view.Cluster().Since7() || !active.AwaitsCertification(tenant) {
		return nil
	}
	if active.State != keys.Active {
		return fault.NeedsVersion("engine.key", "rotating an application's suspended key requires", 7,
			"resume or withdraw the version first")
	}

	r.Administrative = c.Subject.Kind != rbac.KindAppliance
	if err := s.base.RecordStart(c, &r); err != nil {
		return err
	}

	certify := command.StoreCertificates{Tenant: o.Tenant, Context: o.Context, By: c.Subject.ID, Certify: []string{active.ID}}
	return s.base.Commit(ctx, c, certify)
}
