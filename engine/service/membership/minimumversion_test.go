package membership_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const oldTenant = "ten-b" // its first user invites the nodes of statetest

// oldCluster is a node whose state is at an old cluster protocol version, and has a tenant with an imported key.
type oldCluster struct {
	*testbed.Fixture
	self entity.Member // as this release describes the node
}

// newOldCluster returns a cluster of the given size. Its other members are named host-2, host-3 and so on.
func newOldCluster(t *testing.T, version uint32, members int) oldCluster {
	create := statetest.NewCluster()
	create.Cluster.CommandVersion = version

	first := statetest.NewMember("node_1")
	first.Member.CommandVersion = version

	legacy := statetest.NewLegacy(oldTenant, statetest.Orchard, "key_orchard_a1b2c3d4", 1)
	legacy.Masters, legacy.Import = []keys.LegacyMaster{statetest.NewMaster(oldTenant, 1)}, statetest.ImportHSM

	log := []command.Command{
		create, first,
		statetest.NewTenant(oldTenant), statetest.User(oldTenant, 1, entity.Owner, entity.Operator),
		statetest.NewContext(oldTenant, statetest.Orchard, statetest.OrchardKey(1, 1)),
		statetest.HSMImport(oldTenant, statetest.ImportHSM, 1, statetest.ExpiryTime), legacy,
	}
	for n := 2; n <= members; n++ {
		join := statetest.NewJoin(n, 20, statetest.ExpiryTime)
		join.Join.CommandVersion = version
		log = append(log, statetest.NewJoinInvitation(n, 10, statetest.ExpiryTime), join,
			statetest.JoinDecision(&join.Join, true, 30), command.CompleteJoin{ID: join.Join.ID, At: 40})
	}

	c := oldCluster{Fixture: testbed.New(t), self: first.Member}
	c.self.CommandVersion = command.LatestVersion()
	c.StartFromLog(log...)
	return c
}

func (c oldCluster) upgrade() error {
	return c.Engine.Membership.ReachMinimumVersion(c.T.Context(), c.Engine.Admission.ApplianceCall("start", ""), c.self)
}

func (c oldCluster) wantVersion(want uint32) {
	c.T.Helper()
	if got := c.Store.View().Cluster().ProtocolVersion(); got != want {
		c.T.Fatalf("got cluster protocol version %d, want %d", got, want)
	}
}

func TestOldClusterServesOnlyAtTheMinimumVersion(t *testing.T) {
	for version := uint32(2); version < command.MinimumVersion; version++ {
		t.Run(fmt.Sprint("from version ", version), func(t *testing.T) {
			c := newOldCluster(t, version, 1)
			c.self.Name = "renamed"
			write := func() error {
				_, err := c.Engine.Tenants.RecoverAccess(t.Context(), c.Appliance(""), oldTenant, []entity.Role{entity.Owner}, [32]byte{7})
				return err
			}

			if err := write(); !errors.Is(err, usecase.ErrBelowMinimumVersion) || c.Engine.Admission.HasLease() {
				t.Errorf("before the upgrade: got %v and lease %t, want a rejection and no lease", err, c.Engine.Admission.HasLease())
			}

			records := c.Records(func() { c.Check(c.upgrade()) })
			c.wantVersion(command.MinimumVersion)
			audited := slices.ContainsFunc(records, func(r audit.Record) bool {
				return r.Action == string(rbac.FinalizeVersion) && r.Resource == fmt.Sprint(command.MinimumVersion) && r.Result == audit.Success
			})
			if !audited {
				t.Errorf("got audit records %+v, want the finalization", records)
			}

			if err := write(); err != nil || !c.Engine.Admission.HasLease() {
				t.Errorf("after the upgrade: got %v and lease %t, want success and a lease", err, c.Engine.Admission.HasLease())
			}
		})
	}
}

func TestMinimumVersionWaitsForEveryPrimary(t *testing.T) {
	c := newOldCluster(t, 4, 3)
	c.Propose(command.SetStandby{Members: []string{statetest.JoinNodeID(3)}, Standby: true, At: 1})

	c.Check(c.upgrade())
	c.wantVersion(4)

	problem := c.Engine.Membership.MinimumVersionProblem()
	if !strings.Contains(problem.Detail, "host-2") || strings.Contains(problem.Detail, "host-3") || strings.Contains(problem.Detail, "node_1") {
		t.Errorf("got %q, want only the outdated primary", problem.Detail)
	}
	for _, way := range []string{"cluster remove", "force-new"} {
		if !strings.Contains(problem.NextStep, way) {
			t.Errorf("got %q, want a mention of %s", problem.NextStep, way)
		}
	}

	slow := c.Store.View().Member(statetest.JoinNodeID(2))
	c.Propose(command.UpdateMember{ID: slow.ID, Address: slow.Address, Program: "1.6.0", CommandVersion: command.MinimumVersion})
	c.Check(c.upgrade())
	c.wantVersion(command.MinimumVersion)
}

// The uses of imported keys are counted from version 3 on, so the upgrade starts the wait before their destruction.
func TestUpgradeFromVersion2ProtectsImportedKeys(t *testing.T) {
	for failingWrite := range 5 {
		t.Run(fmt.Sprint("failing write ", failingWrite), func(t *testing.T) {
			c := newOldCluster(t, 2, 1)
			invitations := len(c.Store.View().Tenant(oldTenant).Invitations())

			writes := 0
			c.Store.OnPropose = func(command.Command) error {
				if writes++; writes == failingWrite {
					return fault.New(fault.NotLeader, "test", "the node stops here")
				}
				return nil
			}
			if err := c.upgrade(); err != nil {
				c.Check(c.upgrade())
			}
			c.wantVersion(command.MinimumVersion)

			if left := len(c.Store.View().Tenant(oldTenant).Invitations()); failingWrite == 0 && left > invitations {
				t.Errorf("got %d invitations, want at most the previous %d", left, invitations)
			}

			c.wantImportedKeysProtected()
		})
	}
}

func TestForceNewFromVersion2ProtectsImportedKeys(t *testing.T) {
	c := newOldCluster(t, 2, 3)
	c.ForceNew()

	c.Check(c.upgrade())
	c.wantVersion(command.MinimumVersion)
	c.wantImportedKeysProtected()
}

// wantImportedKeysProtected checks that the imported key can be destroyed only after a waiting period from now.
func (c oldCluster) wantImportedKeysProtected() {
	c.T.Helper()

	const wait = 7 * 24 * time.Hour
	destroyAfter := func(d time.Duration) error {
		destroy := command.DestroyLegacy{
			Tenant: oldTenant, Master: 1, At: c.Now().Add(d).UnixMilli(), Wait: wait.Milliseconds(), Reason: "migrated",
		}
		return testbed.Second(c.Store.Propose(c.T.Context(), destroy))
	}

	if err := destroyAfter(wait - time.Hour); fault.Of(err) != fault.KeyState {
		c.T.Errorf("within the waiting period: got %v, want a rejection", err)
	}
	if err := destroyAfter(wait + time.Hour); err != nil {
		c.T.Errorf("after the waiting period: got %v, want success", err)
	}
}

// A waiting node cannot free its audit disk, because retention needs a lease and nobody can log in.
func TestUpgradeSucceedsOnAFullAuditDisk(t *testing.T) {
	c := newOldCluster(t, 4, 1)

	records := c.Records(func() { c.Check(c.upgrade()) })
	if len(records) == 0 {
		t.Fatal("got no audit records")
	}
	for _, r := range records {
		if r.Reserve != audit.ReserveRecovery {
			t.Errorf("%s: got the reserve %v, want that of a recovery", r.Action, r.Reserve)
		}
	}
}
