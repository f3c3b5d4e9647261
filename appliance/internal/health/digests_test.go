package health

import (
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	"cryptoserve/hsm"
)

func TestDigestFindings(t *testing.T) {
	other := []string{"node-2"}
	for _, c := range []struct {
		raft  cluster.Status
		state string
		codes []string
	}{
		{cluster.Status{Healthy: true}, wire.StateOperational, nil},
		{cluster.Status{Digests: cluster.DigestStatus{DivergedAt: 7}}, wire.StateFailed, []string{"state-diverged"}},
		{cluster.Status{Standby: true, Digests: cluster.DigestStatus{DivergedAt: 7}}, wire.StateFailed, []string{"state-diverged"}},
		{cluster.Status{Healthy: true, Digests: cluster.DigestStatus{Differing: other}}, wire.StateOperational, []string{"peer-diverged"}},
		{
			cluster.Status{Healthy: true, Digests: cluster.DigestStatus{Differing: other, NoMajority: true}},
			wire.StateDegraded, []string{"state-conflict"},
		},
	} {
		conditions := Conditions{Current: c.raft.Healthy, Dialed: other}
		r := Evaluate(hsm.Status{}, time.Minute, audit.Status{}, c.raft, conditions, time.Now())
		var codes []string
		for _, reason := range r.Reasons {
			codes = append(codes, reason.Code)
		}
		if r.State != c.state || !slices.Equal(codes, c.codes) {
			t.Errorf("%+v: got %+v, want state %v with reasons %v", c.raft, r, c.state, c.codes)
		}
	}
}
