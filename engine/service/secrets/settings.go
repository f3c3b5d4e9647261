package secrets

import (
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

var errSettingsVersion = fault.NeedsVersion(op, "version limits and store settings require", 5)

func (s *Service) since5() bool { return s.base.Store.View().Cluster().Since5() }

// ConfigureSecretStore changes the settings that apply to all secrets in a store. An application needs a write grant for
// the whole store, with which it could also destroy each secret.
func (s *Service) ConfigureSecretStore(
	ctx context.Context, c *usecase.Call, name string, requireCAS *bool, retention entity.RetentionChange,
) error {
	return s.change(ctx, c, rbac.SetSecretMetadata, Ref{Store: name}, func(tenant usecase.TenantView) (command.Command, error) {
		if _, err := findStore(tenant, name); err != nil {
			return nil, err
		}
		if !s.since5() {
			return nil, errSettingsVersion
		}
		return command.ConfigureSecretStore{Tenant: c.Tenant(), Name: name, RequireCAS: requireCAS, Retention: retention}, nil
	})
}

// storable returns a change in the form that the cluster can apply. Before protocol version 5, only defaults can be set.
func (s *Service) storable(change entity.RetentionChange) (entity.RetentionChange, error) {
	switch none := (entity.SecretRetention{}); {
	case s.since5():
		return change, nil
	case none.With(change).SameLimits(none):
		return entity.RetentionChange{}, nil
	default:
		return change, errSettingsVersion
	}
}

// erasePrunedAt returns the end of the waiting period for the versions that a write prunes, or 0 if there is no limit.
func (s *Service) erasePrunedAt(tenant usecase.TenantView, r entity.SecretRetention) (int64, error) {
	if r.MaxVersions == 0 {
		return 0, nil
	}
	wait, err := s.config.DestroyWait(tenant.Record().EffectiveSettings(), nil)
	return s.base.Clock().Start(time.Duration(wait)*time.Millisecond).UnixMilli() + wait, err
}

// identify returns the SecretCreatedAt of a command. Before protocol version 5, version numbers are enough.
func (s *Service) identify(record *entity.Secret) int64 {
	if !s.since5() {
		return 0
	}
	return record.CreatedAt
}
