package loss

import (
	"fmt"
	"strings"
	"testing"
)

func TestEachSafeWayFollowsItsEvidence(t *testing.T) {
	risks := Risks{
		{Evidence: "a is used", SafeWay: "block it"},
		{Evidence: "b has keys", SafeWay: "wait"},
		{Evidence: "c is used", SafeWay: "block it"},
		{Evidence: "a is used", SafeWay: "block it"},
	}
	if got, want := risks.String(), "a is used; c is used; block it. Also, b has keys; wait"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongEvidenceLeavesRoomForTheSafeWay(t *testing.T) {
	var risks Risks
	for i := range 1000 {
		risks = append(risks, Risk{Evidence: fmt.Sprint(i, strings.Repeat("x", 300)), SafeWay: "wait"})
	}

	got := risks.String()
	if len(got) > maxDescription || !strings.HasSuffix(got, "; wait (and 998 more)") {
		t.Errorf("got %d bytes: %s", len(got), got)
	}
}
