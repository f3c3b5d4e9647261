package keyversions

import (
	"context"
	"iter"

	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/erasure"
	"cryptoserve/engine/usecase"
)

// datedInfo is like versionInfo, with the erasure date. It may query the audit logs.
func (s *Service) datedInfo(ctx context.Context, tenant usecase.TenantView, v *keys.Version) VersionInfo {
	info := s.versionInfo(tenant, v)
	info.Erasure = s.erasures.Date(ctx, v.Tenant, v)
	return info
}

// listDates returns a function that dates the versions of a list that has each key's newest version first.
func (s *Service) listDates(ctx context.Context, tenant usecase.TenantView) func(*keys.Version) erasure.Date {
	return erasure.ForList(ctx, s.erasures, func(v *keys.Version) iter.Seq[*keys.Version] {
		return tenant.VersionsBelow(v.Context, v.KeyName, v.Number)
	})
}
