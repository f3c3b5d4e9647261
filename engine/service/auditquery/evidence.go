package auditquery

import (
	"cmp"
	"context"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file tells the guards against data loss whether stored material is still needed.

// Material identifies something that can be destroyed.
type Material struct {
	keyID   string           // of a key version
	master  uint32           // the number of an imported master key
	secret  entity.SecretRef // with the number of its version
	number  uint32
	created int64
}

// OfVersion identifies a key version.
func OfVersion(v *keys.Version) Material { return Material{keyID: v.ID, created: v.CreatedAt} }

// OfLegacy identifies an imported master key, with all keys that were imported with it.
func OfLegacy(m *keys.LegacyMaster) Material { return Material{master: m.Number, created: m.CreatedAt} }

// OfSecretVersion identifies a version of a secret, or the material of a KMIP object.
func OfSecretVersion(v *entity.SecretVersion) Material {
	return Material{secret: v.SecretRef, number: v.Number, created: v.CreatedAt}
}

// Activity is what the records say about one Material. A time is zero if they show no such event. It can be older than
// loss.QuietPeriod.
type Activity struct {
	LastUse, LastAttempt time.Time
	// LastUser and LastAttempter are display names. LastUser is empty if only the usage counts show the last use.
	LastUser, LastAttempter string
	// KnownSince is the time from which the records are complete, and Lacks is a clause that says why earlier ones are
	// missing. Both are zero if the records cover loss.QuietPeriod, or the material's whole life.
	KnownSince time.Time
	Lacks      string

	retention time.Duration // of the audit logs, if it is shorter than loss.QuietPeriod
}

// QuietAt returns the earliest time at which the records show loss.QuietPeriod without a use or an attempt. The result
// may be zero or in the past. It means nothing while Evidence.Gaps is not empty.
func (a Activity) QuietAt() time.Time {
	var at time.Time
	if last := later(a.LastUse, a.LastAttempt); !last.IsZero() {
		at = last.Add(loss.QuietPeriod)
	}

	if !a.KnownSince.IsZero() {
		at = later(at, a.KnownSince.Add(cmp.Or(a.retention, loss.QuietPeriod)))
	}
	return at
}

// Evidence holds the Activity of several materials.
type Evidence struct {
	// Gaps are clauses that say why no material can be called unused right now, such as an unreachable node.
	Gaps []string

	activities map[Material]*Activity
}

// Of returns the activity of one of the materials that were passed to Service.Evidence.
func (e *Evidence) Of(m Material) Activity {
	if a := e.activities[m]; a != nil {
		return *a
	}
	return Activity{}
}

// Evidence collects the recent uses of a tenant's materials, and the authorized attempts to use them, from all nodes. It
// authorizes and audits nothing, and takes at most as long as a search.
func (s *Service) Evidence(ctx context.Context, tenantID string, of []Material) *Evidence {
	e := &Evidence{activities: map[Material]*Activity{}}
	if len(of) == 0 {
		return e
	}

	tenant := s.base.Store.View().Tenant(tenantID)
	byKeyID := map[string]*Activity{}
	for _, m := range of {
		a := &Activity{}
		if u := tenant.Usage(m.keyID); u != nil {
			a.LastUse = time.UnixMilli(max(u.LastProtect, u.LastProcess))
		}
		e.activities[m] = a
		byKeyID[m.keyID] = a
	}

	from := s.base.Now().UTC().AddDate(0, 0, -RecentDays).Format(time.DateOnly)
	q := audit.UsageQuery{Tenant: tenantID, Limit: 5001, Uses: &audit.UseQuery{FromDay: from, ByKeyID: true}}
	page, err := s.queryUsage(ctx, tenantID, &q)
	if err != nil {
		e.Gaps = []string{"the audit logs could not be read in time"}
		return e
	}

	for _, m := range page.Missing {
		e.Gaps = append(e.Gaps, m.Node+": "+m.Problem)
	}
	for _, row := range page.Rows {
		a := byKeyID[row.KeyID]
		if a == nil || row.KeyID == "" {
			continue
		}
		if at := time.UnixMilli(row.LastSuccess); row.Successes > 0 && !at.Before(a.LastUse) {
			a.LastUse, a.LastUser = at, row.Name
		}
		if at := time.UnixMilli(row.LastRejection); row.Rejections > 0 && at.After(a.LastAttempt) {
			a.LastAttempt, a.LastAttempter = at, row.Name
		}
	}
	return e
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
