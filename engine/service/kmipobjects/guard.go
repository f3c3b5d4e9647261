package kmipobjects

import (
	"context"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/usecase"
)

// objectRisks checks a user's request to destroy an object.
func (s *Service) objectRisks(ctx context.Context, c *usecase.Call, cmd command.DestroyKMIPObject) loss.Risks {
	tenant := s.base.Store.View().Tenant(cmd.Secret.Tenant)
	record := tenant.Secret(cmd.Secret.Store, cmd.Secret.Path)
	byClient := c.Subject != nil && c.Subject.Kind == rbac.KindApplication
	if byClient || record == nil || record.KMIP == nil {
		return nil
	}
	return s.config.Audit.UseRisks(ctx, cmd.Secret.Tenant, s.inService(tenant, record))
}

// storeRisks checks a request to destroy a store's objects. It includes those that a later batch would destroy, so that
// the first batch fails instead of the last.
func (s *Service) storeRisks(ctx context.Context, _ *usecase.Call, cmd command.DestroyKMIPObjects) loss.Risks {
	tenant := s.base.Store.View().Tenant(cmd.Tenant)
	var list []auditquery.InService
	for record := range tenant.SecretsIn(cmd.Store, entity.Span{}) {
		if cmd.Covers(tenant, record) {
			list = append(list, s.inService(tenant, record)...)
		}
	}
	return s.config.Audit.UseRisks(ctx, cmd.Tenant, list)
}

// inService returns an object's material, unless the object is deactivated, compromised or destroyed.
func (s *Service) inService(tenant usecase.TenantView, record *entity.Secret) []auditquery.InService {
	state := record.KMIP.StateAt(s.base.Clock().Earliest().UnixMilli())
	if state != entity.ObjectActive && state != entity.ObjectPreActive {
		return nil
	}

	return []auditquery.InService{{
		Material: auditquery.OfSecretVersion(tenant.SecretVersion(record.Store, record.Path, 1)),
		Name:     "object " + record.Path,
		SafeWay:  "have a client revoke the object first, or repeat the request when the records show 30 days without a use",
	}}
}
