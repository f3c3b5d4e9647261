package auditquery

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// This file answers who used a key or a secret, and says what the answer lacks.

const (
	// RecentDays is the period of the previews and of the console's views, apart from today.
	RecentDays = 30
	maxDays    = 36_500
	// AwaitingDestruction is the UseFilter.KeyID of all versions whose destruction is scheduled.
	AwaitingDestruction = "awaiting-destruction"

	problemUsesNotCounted = "the node did not count uses by key"
)

// UseFilter selects and groups the uses of keys and secrets. An empty field selects all.
type UseFilter struct {
	Days    int    // before today, in UTC
	Object  string // see resolveObject
	KeyID   string // a key version, or a secret's version such as v2
	Actions []string
	GroupBy []string // any of subject, day, resource and key_id
}

func (f *UseFilter) isSet() bool {
	return f.Days != 0 || f.Object != "" || f.KeyID != "" || len(f.GroupBy) > 0
}

var (
	// ErrBadDays rejects a UseFilter.Days.
	ErrBadDays   = fault.BadField("days", "must be between 1 and 36500, and cannot be combined with month")
	errBadGroups = fault.BadField("group_by", "must list subject, day, resource or key_id, separated by commas")
	errUsesOfAll = fault.BadField("tenants", "cannot be combined with days, object, key_id or group_by")
	errNoSuchKey = fault.BadField("key_id", "must be the ID of a key version, which starts with key_, or a secret's "+
		"version, such as v2, and must belong to any selected resource")
)

// selectUses applies a filter to a query.
func (s *Service) selectUses(q *audit.UsageQuery, f *UseFilter) error {
	switch {
	case q.Whole:
		return errUsesOfAll
	case f.Days < 0, f.Days > maxDays, f.Days > 0 && q.Month != "":
		return ErrBadDays
	}

	q.Uses = &audit.UseQuery{Actions: f.Actions}
	now := s.base.Now().UTC()
	q.AtLeastSince = now.AddDate(0, 0, -RecentDays)
	if f.Days > 0 {
		q.Uses.FromDay = now.AddDate(0, 0, -f.Days).Format(time.DateOnly)
	}

	for _, column := range f.GroupBy {
		switch column {
		case "subject":
		case "day":
			q.Uses.ByDay = true
		case "resource":
			q.Uses.ByResource = true
		case "key_id":
			q.Uses.ByKeyID = true
		default:
			return errBadGroups
		}
	}

	if f.Object != "" {
		var named audit.Query
		if err := resolveObject(s.base.Store.View().Tenant(q.Tenant), f.Object, &named); err != nil {
			return err
		}
		q.Uses.Object = named.Identity
	}

	selectVersions(s.base.Store.View(), q, f.KeyID)
	return nil
}

func selectVersions(view usecase.View, q *audit.UsageQuery, keyID string) {
	if keyID == "" {
		return
	}
	q.Uses.KeyIDs = []string{keyID} // AwaitingDestruction matches no row, whereas an empty list would match all

	if v := view.Tenant(q.Tenant).Version(keyID); v != nil {
		q.Uses.KeyContexts = []string{v.Context, v.FormerContext}
	}

	if keyID == AwaitingDestruction {
		for _, record := range view.DueBy(q.Tenant, math.MaxInt64) {
			if v, ok := record.(*keys.Version); ok {
				q.Uses.KeyIDs = append(q.Uses.KeyIDs, v.ID)
			}
		}
	}
}

// selectsNothing reports whether the nodes need not be asked, because no version awaits destruction.
func selectsNothing(q *audit.UsageQuery) bool {
	return q.Uses != nil && slices.Equal(q.Uses.KeyIDs, []string{AwaitingDestruction})
}

// checkKeyID keeps a mistyped version from looking unused. Call it only if there are no rows, because a version that was
// deleted with its context still has uses.
func (f *UseFilter) checkKeyID(tenant usecase.TenantView) error {
	if f.KeyID == "" || f.KeyID == AwaitingDestruction || f.versionExists(tenant) {
		return nil
	}
	return errNoSuchKey
}

func (f *UseFilter) versionExists(tenant usecase.TenantView) bool {
	if name, ofSecret := strings.CutPrefix(f.Object, "secret:"); ofSecret {
		versions := tenant.SecretVersions(entity.SplitSecretName(name, tenant.SecretStore))
		return slices.ContainsFunc(versions, func(v *entity.SecretVersion) bool { return f.KeyID == fmt.Sprint("v", v.Number) })
	}

	if v := tenant.Version(f.KeyID); v != nil {
		return f.Object == "" || f.Object == "context:"+v.Context || f.Object == "key:"+v.KeyName
	}
	return tenant.LegacyKey(f.KeyID) != nil
}

// importedKeyWarnings points out the imported master keys that await destruction. They have too many keys to select.
func importedKeyWarnings(tenant usecase.TenantView) (warnings []string) {
	for _, master := range tenant.LegacyMasters() {
		if master.Scheduled() {
			warnings = append(warnings, fmt.Sprintf("the imported master key %d also awaits destruction, and attempts to "+
				"use it appear only in the usage of its contexts", master.Number))
		}
	}
	return warnings
}

// RecentUses passes a tenant's uses in the last RecentDays to a function, and returns the reasons why some may be missing.
// It authorizes and audits nothing, so the calling use case must.
func (s *Service) RecentUses(ctx context.Context, user *entity.User, f UseFilter, visit func(*UsageRow)) (gaps []string) {
	const pageRows = 5000

	f.Days = RecentDays
	q := audit.UsageQuery{Tenant: user.Tenant, Limit: pageRows + 1}
	if err := s.selectUses(&q, &f); err != nil {
		return []string{"the object has just been removed"}
	}

	for ctx.Err() == nil {
		page, err := s.queryUsage(ctx, user.ID, &q)
		if err != nil {
			break
		}

		for i := range page.Rows {
			visit(&page.Rows[i])
		}
		for _, m := range page.Missing {
			gaps = usecase.MergeWarnings(gaps, []string{m.Node + ": " + m.Problem})
		}
		gaps = usecase.MergeWarnings(gaps, page.Warnings)

		if page.Next == "" {
			return gaps
		}
		q.After = page.last
	}
	return append(gaps, "the audit logs could not be read in time")
}

// usageWarnings returns the reasons why uses may be missing although their node has responded, or was not asked.
func usageWarnings(view usecase.View, q *audit.UsageQuery, parts []NodeUsage) []string {
	from, _, _ := q.Period() // validated by the caller

	var warnings []string
	for _, m := range view.Members() {
		if m.Status == entity.MemberRemoved && m.RemovedAt >= from.UnixMilli() {
			warnings = append(warnings, m.ID+" was removed, and its records are not counted; search its audit archive or "+
				"its audit directory")
		}
	}

	for i := range parts {
		if p := &parts[i]; p.Problem == "" {
			warnings = append(warnings, p.warnings(from)...)
		}
	}
	return warnings
}

func (p *NodeUsage) warnings(from time.Time) (list []string) {
	since := p.Since.UTC().Format(time.RFC3339)
	switch {
	case !p.CountsUses: // a monthly report states when its counts start
	case p.OutOfTime:
		list = append(list, fmt.Sprintf("%s had no time to count its records before %s", p.Node, since))
	case p.Before && p.Since.After(from):
		list = append(list, fmt.Sprintf("the records of %s before %s have expired", p.Node, since))
	}

	if p.Unindexed > 0 {
		list = append(list, fmt.Sprintf("%s is still rebuilding the totals for %d of its audit segments; retry later",
			p.Node, p.Unindexed))
	}
	if p.Gaps {
		list = append(list, p.Node+" lacks some records, which have expired or are damaged")
	}
	if p.Unattributed {
		list = append(list, p.Node+" counted some uses without their key version, because an earlier release rewrapped "+
			"them in a batch or the tenant's requests named too many objects")
	}
	return list
}
