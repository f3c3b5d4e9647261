package erasure

import (
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// maxCheckAge is how long a Check permits erasures. It cannot know of an attempt within that time.
const maxCheckAge = 500 * time.Millisecond

// Check holds the dates of a batch of records, so that their erasures need no query each.
type Check struct {
	Dates map[any]Date
	at    time.Time
}

// Check is like Dates, for a caller that is about to erase the records.
func (s *Service) Check(ctx context.Context, tenant string, records []any) *Check {
	dates := s.Dates(ctx, tenant, records)
	return &Check{Dates: dates, at: s.base.Now()}
}

// Covers reports whether a check, which may be nil, has the records and is recent enough to erase them.
func (s *Service) Covers(check *Check, records ...any) bool {
	if check == nil {
		return false
	}

	age := s.base.Now().Sub(check.at)
	unchecked := func(record any) bool {
		_, known := check.Dates[record]
		return !known
	}
	return age >= 0 && age <= maxCheckAge && !slices.ContainsFunc(records, unchecked)
}

type checkKey struct{}

// WithCheck returns a context in which the loss guard uses the check as long as it covers a command.
func WithCheck(ctx context.Context, check *Check) context.Context {
	return context.WithValue(ctx, checkKey{}, check)
}

// guardCommands registers every command that erases key material. The others only schedule a destruction, or remove
// records whose material is gone.
func (s *Service) guardCommands() {
	view := func(tenant string) usecase.TenantView { return s.base.Store.View().Tenant(tenant) }

	usecase.GuardLoss(s.base, func(ctx context.Context, _ *usecase.Call, cmd command.DestroyVersion) loss.Risks {
		return s.risks(ctx, cmd.Tenant, existing(view(cmd.Tenant).Version(cmd.Key)))
	})
	usecase.GuardLoss(s.base, func(ctx context.Context, _ *usecase.Call, cmd command.ShredLegacy) loss.Risks {
		return s.risks(ctx, cmd.Tenant, existing(view(cmd.Tenant).LegacyMaster(cmd.Master)))
	})
	usecase.GuardLoss(s.base, func(ctx context.Context, _ *usecase.Call, cmd command.ShredSecrets) loss.Risks {
		return s.risks(ctx, cmd.Tenant, shreddedSecrets(view(cmd.Tenant), cmd))
	})
	usecase.GuardLoss(s.base, func(ctx context.Context, _ *usecase.Call, cmd command.DeleteTenant) loss.Risks {
		return s.risks(ctx, cmd.Tenant, existing(view(cmd.Tenant).Record()))
	})
	usecase.GuardLoss(s.base, s.immediateLegacyRisks)
}

// immediateLegacyRisks checks a request without a waiting period, which erases an imported master key itself.
func (s *Service) immediateLegacyRisks(ctx context.Context, _ *usecase.Call, cmd command.DestroyLegacy) loss.Risks {
	master := s.base.Store.View().Tenant(cmd.Tenant).LegacyMaster(cmd.Master)
	if cmd.Wait != 0 || master == nil || master.Scheduled() {
		return nil
	}

	due := *master
	due.DestroyAt = cmd.At
	due.Destruction = keys.Destruction{}

	risks := s.risks(ctx, cmd.Tenant, []any{&due})
	for i := range risks {
		risks[i].SafeWay = "give the tenant a waiting period for destructions, so that the erasure can wait"
	}
	return risks
}

// risks returns the reasons against erasing the records now. The state machine enforces their waiting periods.
func (s *Service) risks(ctx context.Context, tenant string, records []any) (risks loss.Risks) {
	check, _ := ctx.Value(checkKey{}).(*Check)
	if !s.Covers(check, records...) {
		check = s.Check(ctx, tenant, records)
	}

	now := s.base.Clock().Earliest().UnixMilli()
	for _, record := range records {
		if date := check.Dates[record]; date.Waits(now) {
			risks = append(risks, date.Delays...)
		}
	}
	return risks
}

// shreddedSecrets returns the versions that a command may erase.
func shreddedSecrets(tenant usecase.TenantView, cmd command.ShredSecrets) (records []any) {
	if len(cmd.Versions) == 0 {
		for v := range tenant.SecretVersionsDueBy(cmd.At) {
			records = append(records, v)
		}
	}

	for _, named := range cmd.Versions {
		records = append(records, existing(tenant.SecretVersion(named.Store, named.Path, named.Number))...)
	}
	return records
}

func existing[R any](record *R) []any {
	if record == nil {
		return nil
	}
	return []any{record}
}
