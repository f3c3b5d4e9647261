package fleet

import (
	"context"
	"strings"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// dualControl returns the dual-control rule for operations that expose the data of all tenants.
func dualControl(view usecase.View, at int64) entity.DualControl {
	p := entity.DualControl{At: at, Cluster: view.Cluster(), First: func(id string) string {
		return view.Tenant(id).FirstUserID()
	}}
	if p.Cluster == nil || !p.Cluster.TwoPeople {
		return p
	}
	for _, t := range view.Tenants() {
		if t.Status != entity.Enabled {
			continue
		}
		for _, u := range view.Tenant(t.ID).PrivilegedUsers() {
			if u.Active() && u.Has(entity.Operator) {
				p.Operators = append(p.Operators, u)
			}
		}
	}
	return p
}

// secondApproverError returns the error for an operation that needs a second approver. The error lists the operators
// who can approve it.
func secondApproverError(p entity.DualControl, u *entity.User, what, next string) error {
	var names []string
	for _, o := range p.SecondApprovers(u) {
		names = append(names, o.Name)
	}
	if len(names) == 0 {
		return fault.New(fault.Forbidden, "engine.two-people", what+" requires a second approver, but the other "+
			"operator was removed or left the directory less than a day ago; "+
			"retry one day after the removal, or grant the operator role to a user who signs in through an "+
			"identity provider")
	}
	return fault.New(fault.Forbidden, "engine.two-people", what+" requires a second approver: "+next+" Eligible approvers: "+strings.Join(names, ", "))
}

// requireRestoreApproval allows a restore if another operator requested the same restore within the last 24 hours.
// Otherwise it records the request for a second approver and returns an error.
func (f *Fleet) requireRestoreApproval(ctx context.Context, u *entity.User, run *entity.BackupRun, in RestoreSpec) error {
	view := f.replica.View()
	p := dualControl(view, run.At)
	if u == nil || p.Satisfied(nil, u) {
		return nil
	}
	forced, since := in.Force || in.NewCluster, run.At-(24*time.Hour).Milliseconds()
	var asked []*entity.BackupRun
	for _, r := range view.BackupRuns() {
		switch {
		case !r.Restore || r.Backup != run.Backup:
		case r.Succeeded():
			since = r.At // earlier requests were used up by this restore
		case r.AskedBy != "" && r.Forced == forced:
			asked = append(asked, r)
		}
	}
	for _, r := range asked {
		if r.At >= since && p.Satisfied(view.User(r.AskedBy), u) {
			return nil
		}
	}
	run.AskedBy, run.Forced = u.ID, forced
	return f.finishRun(ctx, run, secondApproverError(p, u, "restoring a backup", u.Name+" has requested it, and another "+
		"operator must run the same command within 24 hours."))
}
