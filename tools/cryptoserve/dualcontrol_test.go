package main

import (
	"testing"

	"cryptoserve/api/wire"
)

// The error "the user is not an approver" refers to this line.
func TestDualControlLineNamesApprovers(t *testing.T) {
	view := table{}.addDualControl(&wire.DualControl{Summary: "in force", Approvers: []string{"ann", "bob"}}, false)
	if got, want := cellText(view[len(view)-1][1]), "in force (approvers: ann, bob)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
