package peers

import (
	"testing"
	"time"
)

func TestSplitBrainFindingExpires(t *testing.T) {
	seen := &splitBrainObservation{at: time.Now()}
	if seen.finding(seen.at.Add(splitBrainHold)) == nil {
		t.Error("a recent observation is not reported")
	}
	if seen.finding(seen.at.Add(splitBrainHold+time.Second)) != nil {
		t.Error("an old observation is still reported")
	}
}
