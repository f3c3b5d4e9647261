// Package impact computes the plans of destructive operations, which describe their effects based on the replicated
// state. The API serves the plans, and the CLI and console display them. This package neither modifies state nor checks
// permissions. Confirmation levels come from the action table in package rbac.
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
	// NonDestructive operations show their plan without a warning.
	NonDestructive bool
	// approvalRule is the tenant setting that can require approval for the operation, if any.
	approvalRule directory.ApprovalAction
	// plan computes the operation's effects on a target. It is nil if the plan depends on further options, in which
	// case the operation's own endpoint returns it.
	plan func(f *Facts, target string) (*Plan, error)
}

// HasPlan reports whether this package computes the operation's plan.
func (a *Operation) HasPlan() bool { return a.plan != nil }

// All lists the operations, grouped by area.
var All = func() []Operation {
	all := slices.Concat(keyOperations, accessOperations, clusterOperations)
	for i := range all {
		a := &all[i]
		a.Name, a.Level = cmp.Or(a.Name, string(a.Action)), a.Action.Confirmation()
	}
	return all
}()

// Find returns the named operation, or nil.
func Find(name string) *Operation {
	if i := slices.IndexFunc(All, func(a Operation) bool { return a.Name == name }); i >= 0 {
		return &All[i]
	}
	return nil
}
