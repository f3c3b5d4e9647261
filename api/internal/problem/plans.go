package problem

import (
	"errors"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/usecase"
)

// maxPlanEntries limits how many entries of one kind are listed in a plan, the preview of an operation's effects. The
// Count field still reports the full number.
const maxPlanEntries = 100

// IncidentPlan converts an incident plan to its wire type, for a response or a problem document.
func IncidentPlan(p *incident.Plan, done bool) wire.IncidentPlan {
	items := func(list []incident.Item) []wire.IncidentItem {
		out := make([]wire.IncidentItem, 0, len(list))
		for _, i := range list {
			things := i.Names[:min(len(i.Names), maxPlanEntries)]
			out = append(out, wire.IncidentItem{What: i.Description, Count: len(i.Names), Things: things, Next: i.Command})
		}
		return out
	}
	return wire.IncidentPlan{
		Incident: p.Incident, ID: p.ID, Name: p.Name, Done: done, Plan: p.Digest(), Ends: items(p.Revoked),
		Stays: items(p.Unchanged), ToDo: items(p.FollowUps),
	}
}

// changedIncidentPlan returns the current incident plan if err reports that the plan has changed.
func changedIncidentPlan(err error) *wire.IncidentPlan {
	changed, ok := errors.AsType[*usecase.PlanChanged](err)
	if !ok {
		return nil
	}
	plan := IncidentPlan(changed.Plan, false)
	return &plan
}

// OperationPlan converts the plan of a destructive operation to its wire type, for a response or a problem document.
func OperationPlan(p *impact.Plan) wire.ActPlan {
	out := wire.ActPlan{
		Act: p.Operation, Target: p.Target, Name: p.Name, Level: int(p.Level), Effects: make([]string, 0, len(p.Effects)),
		Approvers: p.Approvers, Plan: p.Digest(),
	}
	for _, e := range p.Effects {
		out.Effects = append(out.Effects, e.Text)
	}
	return out
}

// changedOperationPlan returns the current operation plan if err reports that the plan has changed.
func changedOperationPlan(err error) *wire.ActPlan {
	changed, ok := errors.AsType[*impact.PlanChangedError](err)
	if !ok {
		return nil
	}
	plan := OperationPlan(changed.Plan)
	return &plan
}
