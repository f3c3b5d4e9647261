package confirmation

import (
	"cmp"
	"context"
	"slices"
	"time"

	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/usecase"
)

// callersTimeout limits how long a preview waits for the nodes' usage totals.
const callersTimeout = 4 * time.Second

// recentCallers implements impact.Facts.Callers.
func (s *Service) recentCallers(
	ctx context.Context, user *entity.User, tenant usecase.TenantView, use impact.Use,
) (list []impact.Caller, gaps []string) {
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(callersTimeout))
	defer cancel()

	filter := auditquery.UseFilter{Object: use.Object, KeyID: use.KeyID, GroupBy: []string{"key_id"}}
	if use.Store != "" { // audit records do not name the store
		filter.GroupBy = []string{"resource"}
	}
	for _, action := range use.Actions {
		filter.Actions = append(filter.Actions, string(action))
	}

	var subject string
	gaps = s.audit.RecentUses(ctx, user, filter, func(row *auditquery.UsageRow) {
		inOtherStore := use.Store != "" && row.Resource != audit.Unknown && tenant.Secret(use.Store, row.Resource) == nil
		unaffected := use.Unaffected != nil && use.Unaffected(row.KeyID)
		if inOtherStore || unaffected {
			return
		}

		if row.Subject != subject { // the rows are sorted by subject
			subject = row.Subject
			list = append(list, impact.Caller{Name: cmp.Or(row.Name, subject+" (deleted)")})
		}
		addRow(&list[len(list)-1], row)
	})

	slices.SortStableFunc(list, func(a, b impact.Caller) int {
		return later(b.Last, b.LastRejection).Compare(later(a.Last, a.LastRejection))
	})
	return list, gaps
}

func addRow(c *impact.Caller, row *auditquery.UsageRow) {
	c.Calls += row.Successes
	c.Rejections += row.Rejections
	c.Last = later(c.Last, time.UnixMilli(row.LastSuccess))
	c.LastRejection = later(c.LastRejection, time.UnixMilli(row.LastRejection))

	if row.Successes > 0 && !slices.Contains(c.KeyIDs, row.KeyID) {
		c.KeyIDs = append(c.KeyIDs, row.KeyID)
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
