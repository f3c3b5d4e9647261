package health

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
	"cryptoserve/engine/audit"
	"cryptoserve/hsm"
)

func TestStandbyState(t *testing.T) {
	const address = "192.0.2.1:8444"
	for _, c := range []struct {
		replicating bool
		rejectedBy  int
		state, code string
	}{
		{true, 0, wire.StateOperational, "standby"},
		{false, 0, wire.StateDegraded, "standby-disconnected"},
		{false, 1, wire.StateFailed, "stale-replica"},
	} {
		r := Evaluate(hsm.Status{}, time.Minute, audit.Status{}, cluster.Status{Standby: true, Healthy: c.replicating},
			Conditions{RejectedBy: c.rejectedBy, Dialed: []string{address}}, time.Now())
		last := r.Reasons[len(r.Reasons)-1]
		if r.State != c.state || last.Code != c.code || last.NextStep == "" ||
			strings.Contains(last.Detail, address) != (c.state == wire.StateDegraded) {
			t.Errorf("%+v: got %+v, want state %v and last reason %v, with a next step and, only if degraded, the address",
				c, r, c.state, c.code)
		}
	}
}
