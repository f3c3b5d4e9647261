package namedkeys

import (
	"context"
	"fmt"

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

	if err := s.base.RecordStart(c, &r); err != nil {
		return err
	}

	certify := command.StoreCertificates{Tenant: o.Tenant, Context: o.Context, By: c.Subject.ID, Certify: []string{active.ID}}
	return s.base.Commit(ctx, c, certify)
}

// signingWarnings describes how a key's active version affects its rotations and its older versions.
func signingWarnings(tenant usecase.TenantView, o *keys.NamedKey, versions []*keys.Version) (warnings []string) {
	if o == nil || o.Purpose != keys.PurposeSign {
		return nil
	}

	active := tenant.Version(o.ActiveKey)
	if active.HoldsSchedule(tenant) {
		warnings = append(warnings, fmt.Sprintf("version %d of %s is not certified, so a requested rotation stops it; "+
			"scheduled rotations wait until it is certified or withdrawn", active.Number, o.Name))
	}

	if active != nil && active.StopsOlderVersions() {
		for _, v := range o.OlderSigners(versions) {
			warnings = append(warnings, fmt.Sprintf("certified version %d of %s cannot sign while version %d is %s; "+
				"it signs again after a rotation, unless you withdraw it", v.Number, o.Name, active.Number, active.State))
		}
	}
	return warnings
}
