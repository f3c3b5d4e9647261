package main

import "testing"

func TestReadableResourceNamesApprovers(t *testing.T) {
	details := []string{"adds the approver carol (user_1)", "adds the approver user_2"}
	if got := readableResource("approvers_1", "add user_1 user_2", details); got != "add carol user_2" {
		t.Errorf("got %q, want the visible name and the other ID", got)
	}
}
