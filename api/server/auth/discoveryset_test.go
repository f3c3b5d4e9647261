package auth

import (
	"context"
	"errors"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
)

type fixedEpoch struct{ WorkloadDirectory }

func (fixedEpoch) WorkloadEpoch() uint64 { return 0 }

func TestSetDiscovery(t *testing.T) {
	c := &clock{at: time.Unix(1e9, 0)}
	fetch := func(context.Context) ([]byte, error) { return nil, errors.ErrUnsupported }
	v := &Verifier{workloads: newWorkloadVerifier(&WorkloadConfig{
		Directory: fixedEpoch{}, Discovery: map[string]FetchKeys{"kept": fetch, "changed": fetch, "removed": fetch},
	}, c.now)}
	before := v.workloads.discovered.Load().issuers
	cached := &rbac.Subject{Expires: c.at.Add(time.Hour), Workload: &rbac.Workload{VerifiedAt: c.at}}
	if v.needsRecheck(cached, c.at) {
		t.Error("a token that was just verified needs a recheck")
	}
	v.SetDiscovery(map[string]FetchKeys{"kept": fetch, "changed": fetch, "added": fetch}, []string{"kept"})
	after := v.workloads.discovered.Load().issuers
	if after["kept"] != before["kept"] || after["changed"] == before["changed"] {
		t.Error("only the unchanged issuer must keep its cached keys")
	}
	if v.Discoverable("removed") || !v.Discoverable("added") {
		t.Errorf("the issuers are %v", after)
	}
	if !v.needsRecheck(cached, c.at) {
		t.Error("a cached token outlives the removal of an issuer")
	}
}
