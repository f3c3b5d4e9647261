package nodes

import (
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// DualControl returns the dual-control rule for operations that expose the data of all tenants.
func DualControl(view usecase.View, at int64) entity.DualControl {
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

// SecondApproverError returns the error for an operation that needs a second approver. The error lists the operators
// who can approve it.
func SecondApproverError(p entity.DualControl, u *entity.User, what, next string) error {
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
