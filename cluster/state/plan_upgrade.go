package state

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// The uses of imported keys are counted from protocol version 3 on. Such a key must not be destroyed until they have
// been counted for a whole waiting period, so a cluster that leaves version 2 must set entity.Cluster.LegacyUsesSince.
// applyGuarded does that for a user's command, and this file for the others.

// PlanUpgrade returns the commands with which the appliance itself applies raise, a command that raises the protocol
// version. A later plan completes one that was interrupted.
//
// The frozen rule, setProtocolVersion, takes the time from the newest invitation that has no creator. From version 2,
// the plan therefore creates an invitation that nobody can redeem, and drops it afterward.
func (v *View) PlanUpgrade(raise command.Command, now time.Time) []command.Command {
	if v.Cluster().Since3() || v.LegacyMasters() == 0 || len(v.Tenants()) == 0 {
		return []command.Command{raise}
	}

	var plan []command.Command
	tenant := v.Tenant(v.Tenants()[0].ID)

	// Nobody can log in to make room, and an administrator can easily invite one user again.
	pending := slices.DeleteFunc(tenant.Invitations(), func(i *entity.Invitation) bool { return i.ExpiresAt < now.UnixMilli() })
	if len(pending) >= maxInvitations {
		soonest := slices.MinFunc(pending, func(a, b *entity.Invitation) int { return cmp.Compare(a.ExpiresAt, b.ExpiresAt) })
		plan = append(plan, command.DropInvitation{Tenant: soonest.Tenant, ID: soonest.ID})
	}

	throwaway := entity.Invitation{
		ID: fmt.Sprintf("invitation_%016x", now.UnixNano()), Tenant: tenant.Record().ID, Roles: []entity.Role{entity.Viewer},
		CreatedAt: now.UnixMilli(), ExpiresAt: now.Add(time.Minute).UnixMilli(),
	}
	copy(throwaway.Hash[:], throwaway.ID) // unique, and redeeming it would take a SHA-256 preimage

	return append(plan,
		command.CreateInvitation{Invitation: throwaway},
		raise,
		command.DropInvitation{Tenant: throwaway.Tenant, ID: throwaway.ID},
	)
}

// startCountingLegacyUses sets the time for a cluster that is rebuilt from a backup of version 2.
func (b *Backup) startCountingLegacyUses(txn *memdb.Txn, at int64) {
	if b.view.Cluster().Since3() {
		return
	}

	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")
	amend(txn, tableCluster, cluster, func(c *entity.Cluster) { c.LegacyUsesSince = at })
}

// restartFingerprints sets entity.Cluster.FingerprintsSince for a cluster that is rebuilt from another one's backup,
// because its logs lack the reads that the other one served.
func (b *Backup) restartFingerprints(txn *memdb.Txn, at int64) {
	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")
	if cluster.Since9() && cluster.ID != b.Cluster {
		amend(txn, tableCluster, cluster, func(c *entity.Cluster) { c.FingerprintsSince = at })
	}
}
