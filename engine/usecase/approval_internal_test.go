package usecase

import (
	"testing"

	"cryptoserve/engine/record/entity"
)

func TestOnlyForcingMarksARequest(t *testing.T) {
	for _, forced := range []bool{false, true} {
		for _, name := range []string{"KMIP object db/17", "KMIP object db/17" + entity.ForcedMark} {
			request := entity.Approval{Resource: Approvable{Resource: name, forced: forced}.markedResource()}
			if request.Forced() != forced {
				t.Errorf("got the resource %q, want it marked as forced: %v", request.Resource, forced)
			}
		}
	}
}
