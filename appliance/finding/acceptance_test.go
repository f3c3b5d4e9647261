package finding

import (
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

func TestAcceptanceCoversOnlyEarlierEvents(t *testing.T) {
	accepted := []entity.AcceptedFinding{{Code: "ca-renewed", Detail: "2044"}, {Code: "dual-control-off", Detail: "b"}}
	for detail, want := range map[string]bool{"2036": true, "2044": true, "2052": false} {
		if got := IsAccepted(accepted, "ca-renewed", detail); got != want {
			t.Errorf("%s: got %v, want %v", detail, got, want)
		}
	}

	if IsAccepted(accepted, "dual-control-off", "a") {
		t.Error("a changed condition counts as accepted")
	}
}

func TestUpdateEvents(t *testing.T) {
	list := []Finding{{Code: "ca-renewed", Detail: "2036"}, {Code: "memory-low", Detail: "a"}}
	UpdateEvents(list, []wire.NodeHealth{
		{Findings: []wire.Reason{{Code: "ca-renewed", Detail: "2044"}, {Code: "memory-low", Detail: "b"}}},
		{Findings: []wire.Reason{{Code: "ca-renewed", Detail: "2052"}, {Code: "clock-untrusted"}}},
		{Findings: []wire.Reason{{Code: "ca-renewed", Detail: "2036"}}},
	})

	if list[0].Detail != "2044" || list[1].Detail != "a" {
		t.Errorf("got %v, want the event of 2044 and the node's own condition", list)
	}
}
