package wire

import (
	"regexp"
	"strings"
	"time"

	"cryptoserve/engine/sys/timetext"
)

// ReadableDetails returns the request's details for display, with durations in words.
func (a *Approval) ReadableDetails() []string {
	lines := make([]string, len(a.Details))
	for i, detail := range a.Details {
		lines[i] = spellDurations(detail)
	}
	return lines
}

// goDuration matches the output of time.Duration.String for durations of at least one minute.
var goDuration = regexp.MustCompile(`\b(\d+h)?\d+m\d+(\.\d+)?s\b`)

// spellDurations replaces durations such as "168h0m0s" in s with "7 days". It does not round, because approvers must see
// the exact value.
func spellDurations(s string) string {
	return goDuration.ReplaceAllStringFunc(s, func(match string) string {
		d, err := time.ParseDuration(match)
		if err != nil || d == 0 || d%time.Second != 0 {
			return match
		}
		return timetext.Exact(d)
	})
}

// Request returns the restore request that repeats the options.
func (o *RequestedRestore) Request(reason string) RestoreBackupRequest {
	r := RestoreBackupRequest{Force: o.Force, NewCluster: o.NewCluster, IgnoreProblems: o.IgnoreProblems, Reason: reason}
	if len(o.UseBackupKeys) > 0 {
		r.UseBackupKeys = &o.UseBackupKeys
	}
	return r
}

// DualControlChange returns the request that repeats a pending change of the approvers.
func (r *ClusterRequest) DualControlChange() DualControlChange {
	action, users, _ := strings.Cut(r.Resource, " ")
	return DualControlChange{Action: action, Users: strings.Fields(users), Request: r.ID}
}

// UnmetApprovalRules returns the detail and next step of the finding about approval rules that cannot be met, if any.
func (o *Overview) UnmetApprovalRules() []string {
	for _, r := range o.Reasons {
		if r.Code == "approval-rule-unmet" {
			return []string{r.Detail, r.NextStep}
		}
	}
	return nil
}
