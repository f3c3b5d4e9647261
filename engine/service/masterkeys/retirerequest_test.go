package masterkeys_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/masterkeys"
)

func TestRepeatedRetirementKeepsItsRequest(t *testing.T) {
	t.Parallel()
	r := newRotationFixture(t)
	r.rotate(masterkeys.RotationSpec{}, 2)
	r.rotate(masterkeys.RotationSpec{}, 3)
	r.must(r.Engine.MasterKeys.ReportDiskSealed(t.Context(), 3))

	ann := r.Account(r.Tenant, "ann", entity.Owner, entity.Operator)
	bob := r.Account(r.Tenant, "bob", entity.Owner, entity.Operator)
	_, err := r.Engine.Membership.ChangeDualControl(t.Context(), r.SignedIn(ann), "enable", []string{ann.ID, bob.ID}, "")
	r.must(err)

	request := func() string {
		r.Operator = r.SignedIn(ann)
		err := r.retire(2, masterkeys.RetirementSpec{LoseBackups: true})
		testbed.WantError(t, err, fault.Forbidden, "second approver")

		list, err := r.Engine.Confirmation.ClusterRequests(t.Context(), r.SignedIn(bob))
		if err != nil || len(list) != 1 {
			t.Fatalf("got %+v, %v, want one request", list, err)
		}
		return list[0].ID
	}

	before := request()
	if after := request(); after != before {
		t.Errorf("the request is %s, want %s as before", after, before)
	}
}
