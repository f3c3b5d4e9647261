package secrets

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// RemoveSecret is the one deletion that KV version 1 has. It destroys the secret after the waiting period. Under dual
// control, it only deletes the value, which stays stored until its destruction is approved.
func (s *Service) RemoveSecret(ctx context.Context, c *usecase.Call, ref Ref) error {
	if err := s.base.BarrierOnce(ctx, c); err != nil {
		r := ref.begin(c, rbac.DeleteSecret)
		return s.base.Finish(c, &r, err)
	}
	if tenant := s.base.Store.View().Tenant(c.Tenant()); tenant.Record() == nil || NeedsApproval(tenant) {
		return s.DeleteSecretVersions(ctx, c, ref, nil)
	}
	_, err := s.DestroySecret(ctx, c, ref, Destruction{All: true})
	return err
}

// lacksValue reports whether a secret of a KV version 1 store is absent for an application, which cannot see metadata
// there.
func (a access) lacksValue(s *entity.Secret) bool {
	if a.app == nil || !a.SecretStore(s.Store).Unversioned {
		return false
	}
	v := a.SecretVersion(s.Store, s.Path, s.Current())
	return v == nil || v.DeletedAt != 0 || v.DestroyAt != 0
}
