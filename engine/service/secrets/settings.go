package secrets

import (
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// ConfigureSecretStore changes the settings that apply to all secrets in a store. An application needs a write grant for
// the whole store, with which it could also destroy each secret.
func (s *Service) ConfigureSecretStore(
	ctx context.Context, c *usecase.Call, name string, requireCAS *bool, retention entity.RetentionChange,
) error {
	return s.change(ctx, c, rbac.SetSecretMetadata, Ref{Store: name}, func(tenant usecase.TenantView) (command.Command, error) {
		if _, err := findStore(tenant, name); err != nil {
			return nil, err
		}
		return command.ConfigureSecretStore{Tenant: c.Tenant(), Name: name, RequireCAS: requireCAS, Retention: retention}, nil
	})
}

// erasePrunedAt returns the end of the waiting period for the versions that a write prunes, or 0 if there is no limit.
func (s *Service) erasePrunedAt(tenant usecase.TenantView, r entity.SecretRetention) (int64, error) {
	if r.MaxVersions == 0 {
		return 0, nil
	}
	wait, err := s.config.DestroyWait(tenant.Record().EffectiveSettings(), nil)
	return s.base.Clock().Start(time.Duration(wait)*time.Millisecond).UnixMilli() + wait, err
}
