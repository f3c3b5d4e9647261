package masterkeys_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/tools/dev/testenv"
)

// A master key rotation completes without a standby, but the replaced key cannot be retired until the standby has
// re-encrypted its data directory.
func TestMasterKeyRotationWithAbsentStandby(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
	c.RotatesMasterKeys()
	c.AddMember(2)
	c.Propose(command.SetStandby{Members: []string{testbed.Member(2)}, Standby: true})
	for generation := uint32(2); generation <= 3; generation++ {
		if _, err := c.Engine.MasterKeys.RotateMasterKey(t.Context(), testbed.Forced(c.Operator), masterkeys.RotationSpec{}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // generate, then activate
			c.Clock.Add(int64(time.Minute))
			c.Engine.MasterKeys.ReconcileMasterKeys(t.Context())
		}
		if active := c.Store.View().Generation(""); active != generation {
			t.Fatalf("generation %d is active, want %d", active, generation)
		}
	}
	status, err := c.Engine.Membership.ClusterStatus(t.Context(), c.Operator)
	if err != nil || !slices.Equal(status.Members[1].MissingGenerations, []uint32{2, 3}) {
		t.Fatalf("got %+v, %v, want the second member to lack generations 2 and 3", status, err)
	}
	if err := c.Engine.MasterKeys.ReportDiskSealed(t.Context(), 3); err != nil {
		t.Fatal(err)
	}
	_, err = c.Engine.MasterKeys.RetireMasterKey(t.Context(), c.Operator, 2, masterkeys.RetirementSpec{LoseBackups: true})
	testbed.WantError(t, err, fault.Conflict, "host-2")
}

// Invariant 6: a promotion must not lose a key that the standby has replicated. Existing keys therefore depend on a new
// master key only once the standby has it, or the standby is waived or removed.
func TestExistingKeysWaitForStandby(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	waive := func(c *testbed.ClusterFixture) {
		if _, err := c.Engine.MasterKeys.WaiveStandbys(c.T.Context(), c.Operator, 2); err != nil {
			c.T.Fatal(err)
		}
	}
	for name, test := range map[string]struct {
		dedicated bool // rotate the tenant's own master key
		release   func(*testbed.ClusterFixture)
	}{
		"received": {release: func(c *testbed.ClusterFixture) {
			c.Propose(command.HoldMasterKey{Generation: 2, Node: testbed.Member(2), Check: c.Store.View().MasterKeys()[0].Check, At: 1})
		}},
		"removed":           {release: func(c *testbed.ClusterFixture) { c.Propose(command.RemoveMember{ID: testbed.Member(2), At: 1}) }},
		"waived":            {release: waive},
		"waived for tenant": {dedicated: true, release: waive},
	} {
		t.Run(name, func(t *testing.T) {
			c := testbed.NewClusterFixture(t, func(cfg *engine.Config) { cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{} })
			invoices := c.NewKey(algs.Ed25519, keys.Host)
			spec := masterkeys.RotationSpec{RotateKeys: true}
			if test.dedicated {
				spec.Tenant = c.Tenant
			}
			c.RotateWithoutStandby(spec)
			check := func(wantVersions int, wantGeneration uint32) {
				t.Helper()
				c.MustRunTasks()
				versions := c.Store.Node.View().Tenant(c.Tenant).NamedKeyVersions(invoices)
				if len(versions) != wantVersions || versions[0].MasterKey() != wantGeneration {
					t.Fatalf("%d versions, the first under generation %d", len(versions), versions[0].MasterKey())
				}
				list, err := c.Engine.MasterKeys.MasterKeys(t.Context(), c.Operator)
				if err != nil || strings.Contains(list.NextStep, "waive-standbys 2") != (wantGeneration == 1) {
					t.Fatalf("got %+v, %v, want waive-standbys hint = %v", list, err, wantGeneration == 1)
				}
			}
			check(1, 1)
			test.release(c)
			check(2, 2)
			_, err := c.Engine.MasterKeys.WaiveStandbys(t.Context(), c.Operator, 2)
			testbed.WantError(t, err, fault.Conflict, "not waiting")
		})
	}
}

// A waiver covers only the standbys that lacked the master key at the time. The state machine enforces the wait for a
// standby that joins after the proposer has checked.
func TestLaterStandbyIsAwaited(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	c := testbed.NewClusterFixture(t, func(cfg *engine.Config) {
		cfg.Nodes.MasterKeys = &testbed.HSMMasterKeys{}
		cfg.Membership.NewAuthority = func(context.Context) (entity.Authority, error) {
			return entity.Authority{Certificate: []byte{1}, Key: append(keys.Mark(2), 1)}, nil
		}
	})
	c.RotateWithoutStandby(masterkeys.RotationSpec{})
	if _, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, false); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Engine.MasterKeys.WaiveStandbys(t.Context(), c.Operator, 2); err != nil {
		t.Fatal(err)
	}
	c.AddMember(3)
	c.Propose(command.SetStandby{Members: []string{testbed.Member(3)}, Standby: true})
	_, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, true)
	testbed.WantError(t, err, fault.Conflict, "standby host-3 lacks master key generation 2")
	for _, cmd := range []command.Command{
		command.UseAuthority{At: 1},
		command.ResealKeys{At: 1, Keys: []command.ResealedKey{{Of: command.InSecret, Sealed: append(keys.Mark(2), 1)}}},
	} {
		_, err = c.Store.Node.Propose(t.Context(), cmd)
		testbed.WantError(t, err, fault.Conflict, "a standby does not have the master key")
	}
	_, err = c.Engine.MasterKeys.WaiveStandbys(t.Context(), c.Operator, 3)
	testbed.WantError(t, err, fault.NotFound, "generation 3")
	if _, err := c.Engine.MasterKeys.WaiveStandbys(t.Context(), c.Operator, 2); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Engine.Membership.ReplaceAuthority(t.Context(), c.Operator, true); err != nil {
		t.Fatal(err)
	}
}
