package engine_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// A master key rotation completes without a standby, but the replaced key cannot be retired until the standby has
// re-encrypted its data directory.
func TestMasterKeyRotationWithAbsentStandby(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
	c.rotatesMasterKeys()
	c.addMember(2)
	c.propose(command.SetStandby{Members: []string{member(2)}, Standby: true})
	for generation := uint32(2); generation <= 3; generation++ {
		if _, err := c.engine.RotateMasterKey(t.Context(), c.operator, fleet.RotationSpec{}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.clock.Add(int64(time.Minute))
			c.engine.ReconcileMasterKeys(t.Context())
		}
		if active := c.store.View().Generation(""); active != generation {
			t.Fatalf("generation %d is active, want %d", active, generation)
		}
	}
	status, err := c.engine.ClusterStatus(t.Context(), c.operator)
	if err != nil || !slices.Equal(status.Members[1].MissingGenerations, []uint32{2, 3}) {
		t.Fatalf("%+v, %v", status, err)
	}
	if err := c.engine.ReportDiskSealed(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	_, err = c.engine.RetireMasterKey(t.Context(), c.operator, 2, fleet.RetirementSpec{LoseBackups: true})
	wantError(t, err, fault.Conflict, "host-2")
}

// Invariant 6: a promotion must not lose a key that the standby has replicated. Existing keys therefore depend on a new
// master key only once the standby has it, or the standby is waived or removed.
func TestExistingKeysWaitForStandby(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	waive := func(c *clusterFixture) {
		if _, err := c.engine.WaiveStandbys(c.t.Context(), c.operator, 2); err != nil {
			c.t.Fatal(err)
		}
	}
	for name, test := range map[string]struct {
		dedicated bool // rotate the tenant's own master key
		release   func(*clusterFixture)
	}{
		"received": {release: func(c *clusterFixture) {
			c.propose(command.HoldMasterKey{Generation: 2, Node: member(2), Check: c.store.View().MasterKeys()[0].Check, At: 1})
		}},
		"removed":           {release: func(c *clusterFixture) { c.propose(command.RemoveMember{ID: member(2), At: 1}) }},
		"waived":            {release: waive},
		"waived for tenant": {dedicated: true, release: waive},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClusterFixture(t, func(cfg *engine.Config) { cfg.Masters = &hsmMasterKeys{} })
			invoices := c.newKey(algs.Ed25519, keys.Host)
			spec := fleet.RotationSpec{RotateKeys: true}
			if test.dedicated {
				spec.Tenant = c.tenant
			}
			c.rotateWithoutStandby(spec)
			check := func(wantVersions int, wantGeneration uint32) {
				t.Helper()
				c.mustRunTasks()
				versions := c.store.Node.View().Tenant(c.tenant).NamedKeyVersions(invoices)
				if len(versions) != wantVersions || versions[0].MasterKey() != wantGeneration {
					t.Fatalf("%d versions, the first under generation %d", len(versions), versions[0].MasterKey())
				}
				list, err := c.engine.MasterKeys(t.Context(), c.operator)
				if err != nil || strings.Contains(list.NextStep, "waive-standbys 2") != (wantGeneration == 1) {
					t.Fatalf("%+v, %v", list, err)
				}
			}
			check(1, 1)
			test.release(c)
			check(2, 2)
			_, err := c.engine.WaiveStandbys(t.Context(), c.operator, 2)
			wantError(t, err, fault.Conflict, "not waiting")
		})
	}
}

// A waiver covers only the standbys that lacked the master key at the time. The state machine enforces the wait for a
// standby that joins after the proposer has checked.
func TestLaterStandbyIsAwaited(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := newClusterFixture(t, func(cfg *engine.Config) {
		cfg.Masters = &hsmMasterKeys{}
		cfg.NewAuthority = func(context.Context) (entity.Authority, error) {
			return entity.Authority{Certificate: []byte{1}, Key: append(keys.Mark(2), 1)}, nil
		}
	})
	c.rotateWithoutStandby(fleet.RotationSpec{})
	if _, err := c.engine.ReplaceAuthority(t.Context(), c.operator, false); err != nil {
		t.Fatal(err)
	}
	if _, err := c.engine.WaiveStandbys(t.Context(), c.operator, 2); err != nil {
		t.Fatal(err)
	}
	c.addMember(3)
	c.propose(command.SetStandby{Members: []string{member(3)}, Standby: true})
	_, err := c.engine.ReplaceAuthority(t.Context(), c.operator, true)
	wantError(t, err, fault.Conflict, "standby host-3 lacks master key generation 2")
	for _, cmd := range []command.Command{
		command.UseAuthority{At: 1},
		command.ResealKeys{At: 1, Keys: []command.ResealedKey{{Of: command.InSecret, Sealed: append(keys.Mark(2), 1)}}},
	} {
		_, err = c.store.Node.Propose(t.Context(), cmd)
		wantError(t, err, fault.Conflict, "a standby does not have the master key")
	}
	_, err = c.engine.WaiveStandbys(t.Context(), c.operator, 3)
	wantError(t, err, fault.NotFound, "generation 3")
	if _, err := c.engine.WaiveStandbys(t.Context(), c.operator, 2); err != nil {
		t.Fatal(err)
	}
	if _, err := c.engine.ReplaceAuthority(t.Context(), c.operator, true); err != nil {
		t.Fatal(err)
	}
}

// rotateWithoutStandby adds the standby host-2 and activates master key generation 2, which it lacks.
func (c *clusterFixture) rotateWithoutStandby(spec fleet.RotationSpec) {
	c.t.Helper()
	c.rotatesMasterKeys()
	c.propose(command.FinalizeVersion{Version: 5})
	c.addMember(2)
	c.propose(command.SetStandby{Members: []string{member(2)}, Standby: true})
	if _, err := c.engine.RotateMasterKey(c.t.Context(), c.operator, spec); err != nil {
		c.t.Fatal(err)
	}
	for range 2 { // generate, then activate
		c.clock.Add(int64(time.Minute))
		c.engine.ReconcileMasterKeys(c.t.Context())
	}
}
