package console

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/sys/timetext"
)

// The dashboard reports a rise if the last denialPeriod has at least minDenials, at denialFactor times the rate of the same
// period a day earlier. That comparison ignores a nightly job, and keeps a lasting rise in view for a day.
const (
	denialPeriod = 15 * time.Minute
	minDenials   = 10
	denialFactor = 3
	// denialSampleSize bounds the cost of the search while every request is denied.
	denialSampleSize = 200
)

// denialSample holds the newest requests of applications that were denied in one period.
type denialSample struct {
	records   []wire.AuditRecord
	perSecond float64
	truncated bool
}

func sampleDenials(ctx context.Context, v *request, end time.Time) (denialSample, error) {
	found, err := v.api.SearchAudit(ctx, wire.AuditQuery{
		From: end.Add(-denialPeriod).Format(time.RFC3339Nano), To: end.Format(time.RFC3339Nano),
		Code: "forbidden", Limit: denialSampleSize,
	})
	return newDenialSample(found.Records, end), err
}

// newDenialSample takes the records that precede end, newest first.
func newDenialSample(records []wire.AuditRecord, end time.Time) denialSample {
	sample := denialSample{truncated: len(records) == denialSampleSize}

	period := denialPeriod
	if sample.truncated {
		oldest, _ := time.Parse(time.RFC3339Nano, records[len(records)-1].Time) // the log writes valid timestamps
		period = max(end.Sub(oldest), time.Millisecond)
	}

	sample.records = slices.DeleteFunc(records, func(r wire.AuditRecord) bool {
		return r.Kind != rbac.KindApplication.String()
	})
	sample.perSecond = float64(len(sample.records)) / period.Seconds()
	return sample
}

// denialSections reports a sudden rise in the tenant's denied requests, with the policies that deny them.
func denialSections(v *request, now time.Time) []section {
	ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
	defer cancel()

	recent, err := sampleDenials(ctx, v, now.UTC())
	if err != nil || len(recent.records) < minDenials {
		return nil
	}
	usual, _ := sampleDenials(ctx, v, now.UTC().AddDate(0, 0, -1)) // if it is unknown, report the denials
	if recent.perSecond < denialFactor*usual.perSecond {
		return nil
	}

	count := plural(len(recent.records), "request")
	if recent.truncated {
		count = "At least " + count
	}
	rise := alert{Level: "bad", Lines: []string{
		count + " of applications were denied in the last " + timetext.Exact(denialPeriod) + ", most recently at " +
			timeCell(recent.records[0].Time).Text + ".",
	}}

	blamePolicies(v, &rise, recent.records)
	rise.Buttons = append(rise.Buttons, link{Text: "View in the audit log", URL: pageURL("audit") + "?code=forbidden"})
	return []section{{Title: "Rise in denied requests", Alerts: []alert{rise}}}
}

// blamePolicies adds the enforced policies that the records violate. A record also names policies that only warn.
func blamePolicies(v *request, rise *alert, records []wire.AuditRecord) {
	if !v.can(rbac.ReadPolicy) {
		return
	}

	violations := map[string]int{}
	for i := range records {
		for name := range strings.FieldsFuncSeq(records[i].Policies, func(r rune) bool { return r == ',' }) {
			violations[name]++
		}
	}

	for _, name := range slices.Sorted(maps.Keys(violations)) {
		policy, err := v.api.Policy(v.ctx, name)
		if err != nil || !policy.Enabled || policy.Enforcement != "enforce" {
			continue
		}

		rise.Lines = append(rise.Lines, "The policy "+name+" denied "+countCell(violations[name]).Text+
			" of these. It was last changed at "+timeCell(policy.UpdatedAt).Text+".")
		rise.Buttons = append(rise.Buttons, link{Text: "Policy " + name, URL: policyURL(name)})
	}
}
