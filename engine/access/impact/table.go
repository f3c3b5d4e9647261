// Package impact computes the plans of destructive operations: what an operation will do, derived from the records.
// The API serves the plans, and the command line and the console show them. Nothing here changes records or checks
// permissions. Confirmation levels come from the action table of package rbac.
//
// Each area has a file with its operations and their plan functions.
package impact

import (
	"cmp"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
)

// Operation is a destructive operation with its plan function.
type Operation struct {
	Name   string            // defaults to the name of the action; set only where that is not specific enough
	Action rbac.Action       // the action that the caller must be allowed to perform
	Level  rbac.Confirmation // copied from the action table
	// NonDestructive acts take nothing away: people see what will happen, and nothing warns of it.
	NonDestructive bool
	// approvalRule is the act that the settings of a tenant can ask others to approve; empty when they cannot.
	approvalRule directory.ApprovalAction
	// plan says what the act does to its target. It is nil where the act's own route returns a plan, which depends on further choices.
	plan func(f *Facts, target string) (*Plan, error)
}

// HasPlan reports whether the act has its plan here.
func (a *Operation) HasPlan() bool { return a.plan != nil }

// All are the acts, by area.
var All = func() []Operation {
	all := slices.Concat(keyOperations, accessOperations, clusterOperations)
	for i := range all {
		a := &all[i]
		a.Name, a.Level = cmp.Or(a.Name, string(a.Action)), a.Action.Confirmation()
	}
	return all
}()

// Find returns an act by its name, or nil.
func Find(name string) *Operation {
	if i := slices.IndexFunc(All, func(a Operation) bool { return a.Name == name }); i >= 0 {
		return &All[i]
	}
	return nil
}
