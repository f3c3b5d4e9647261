package main

import (
	"testing"

	"cryptoserve/api/wire"
)

func TestReadableResourceNamesApprovers(t *testing.T) {
	for server, r := range map[string]*wire.ClusterRequest{
		"current": {ResourceName: "add carol user_2"},
		"1.4.0":   {Details: []string{"adds the approver carol (user_1)", "adds the approver user_2"}},
	} {
		r.Kind = "approvers"
		r.Resource = "add user_1 user_2"

		if got := readableResource(r); got != "add carol user_2" {
			t.Errorf("%s: got %q, want the visible name and the other ID", server, got)
		}
	}
}

// The error "the user is not an approver" refers to this line.
func TestDualControlLineNamesApprovers(t *testing.T) {
	view := table{}.addDualControl(&wire.DualControl{Summary: "in force", Approvers: []string{"ann", "bob"}}, false)
	if got, want := cellText(view[len(view)-1][1]), "in force (approvers: ann, bob)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
