package secrets

import (
	"context"
	"fmt"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// comparison relates an import to the secret that has its path.
type comparison struct {
	in     *Import
	tenant usecase.TenantView
	store  *entity.SecretStore
	record *entity.Secret
	// origin is the record's, or what is known without one. Planning edits it.
	origin entity.SecretOrigin
}

func newComparison(tenant usecase.TenantView, record *entity.Secret, in *Import) *comparison {
	c := &comparison{in: in, tenant: tenant, store: tenant.SecretStore(in.Store), record: record}
	if record.Origin != nil {
		c.origin = *record.Origin
		return c
	}

	c.origin.CreatedAt = record.CreatedAt
	if record.Stamps.Changed.IsZero() { // any later write may have edited the labels
		c.origin.Labels = entity.LabelDigest(record.Labels)
	}
	return c
}

// here returns the number that a version of the source has here.
func (c *comparison) here(number uint32) uint32 {
	switch {
	case number == 0:
		return 0
	case c.store.Unversioned:
		return max(c.record.Versions, 1)
	default:
		return number + c.origin.Offset
	}
}

func (c *comparison) version(number uint32) *entity.SecretVersion {
	return c.tenant.SecretVersion(c.in.Store, c.in.Path, number)
}

// changedHere reports whether anything but an import created the secret, or wrote or deleted its current version.
func (c *comparison) changedHere() bool {
	current := c.version(c.record.Versions)
	return !c.record.Imported || c.record.NewestDeleted(current) || writtenHere(c.tenant, current)
}

// writtenHere reports whether a version exists and was not imported. Only users import, and only applications write.
// The prefix identifies a user who has been deleted since.
func writtenHere(tenant usecase.TenantView, v *entity.SecretVersion) bool {
	return v != nil && !strings.HasPrefix(v.CreatedBy, "user_") && tenant.User(v.CreatedBy) == nil
}

// compareVersion plans an import that keeps the copy's numbering. It returns a conflict if that is impossible.
func (s *Service) compareVersion(ctx context.Context, c *comparison) (plan importPlan, _ error) {
	var stored *entity.SecretVersion
	if v := c.in.Version; v != nil {
		stored = c.version(c.here(v.Number))
		if stored == nil {
			plan.add = c.here(v.Number)
		} else if err := s.compareValue(ctx, stored, v); err != nil {
			return plan, err
		} else if stored.ExpiresAt != v.ExpiresAt {
			plan.Differences = []string{fmt.Sprintf("the expiry of version %d differs here", stored.Number)}
		}
	}

	current := c.here(c.in.Current)
	raises := current > c.record.Versions
	sameOriginal := c.record.Imported && c.origin.CreatedAt == c.in.CreatedAt

	switch {
	case (stored == nil || raises) && !sameOriginal:
		return plan, errOtherSecret
	case raises && c.changedHere():
		return plan, errChangedHere
	case plan.add != 0 && c.record.Spent(plan.add), raises && c.record.Spent(current):
		return plan, errNumberSpent
	case raises, plan.add != 0:
		return plan, c.in.MayAdd(c.origin.Source)
	}
	return plan, nil
}

func (s *Service) compareValue(ctx context.Context, stored *entity.SecretVersion, v *ImportVersion) error {
	if stored.DeletedAt != 0 || stored.DestroyAt != 0 {
		return errDeletedHere
	}

	value, err := s.config.Decrypt(ctx, stored)
	if err != nil {
		return err
	}
	defer value.Destroy()

	if !v.Equals(value.Reveal()) {
		return errOtherValue
	}
	return nil
}

// keptDifferences describes what differs and never follows the source. A new limit would prune or expire versions.
func (c *comparison) keptDifferences() (list []string) {
	limits := c.store.RetentionOf(&entity.Secret{Retention: c.in.Retention})
	if c.record.RequireCAS != c.in.RequireCAS || !c.store.RetentionOf(c.record).SameLimits(limits) {
		list = append(list, settingsDiffer(c.record.RequireCAS, c.record.Retention))
	}
	if c.record.Versions > c.here(c.in.Current) {
		list = append(list, fmt.Sprintf("the current version here is the newer version %d", c.record.Versions))
	}
	return list
}
