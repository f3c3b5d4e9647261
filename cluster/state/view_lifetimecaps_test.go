package state

import (
	"fmt"
	"slices"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

func TestLifetimeCapsGiveNotice(t *testing.T) {
	const reserved = 500_000
	for _, c := range []struct {
		name   string
		warnAt uint32
		fill   func(txn *memdb.Txn, n uint32)
	}{
		{entity.CapMasterKeys, 80, func(txn *memdb.Txn, n uint32) {
			put(txn, tableMasterKeys, &entity.MasterKey{Generation: 2, ActiveAt: 1, RetiredAt: 2})
			for i := range n - 1 {
				put(txn, tableMasterKeys, &entity.MasterKey{Generation: 3 + i, ActiveAt: 1})
			}
		}},
		{entity.CapMasterKeyNumbers, 8000, func(txn *memdb.Txn, n uint32) {
			put(txn, tableMasterKeys, &entity.MasterKey{Generation: n, ActiveAt: 1})
		}},
		{entity.CapVersionsPerKey, 80_000, func(txn *memdb.Txn, n uint32) {
			put(txn, tableContexts, &entity.Context{Tenant: "ten-a", Name: "old", Status: entity.Enabled, Versions: n})
		}},
		{entity.CapVersionsPerKey, 80_000, func(txn *memdb.Txn, n uint32) {
			put(txn, tableNamedKeys, &keys.NamedKey{Tenant: "ten-a", Name: "old", Versions: reserved + n, Reserved: reserved})
		}},
		{entity.CapResidentKeys, 52, func(txn *memdb.Txn, n uint32) {
			for tenant, count := range map[string]uint32{"ten-a": 3, "ten-b": n} {
				for i := range count {
					put(txn, tableVersions, &keys.Version{
						ID: fmt.Sprint(tenant, i), Tenant: tenant, Context: "old", Number: i + 1, Wrapped: keys.NewResident(),
					})
				}
			}
		}},
		{entity.CapAuditLogs, 13, func(txn *memdb.Txn, n uint32) {
			put(txn, tableMembers, &entity.Member{ID: "old", Status: entity.MemberActive})
			for node, count := range map[string]uint32{"old": n, "removed": maxAuditLogs} {
				for i := range count {
					put(txn, tableAuditLogs, &entity.AuditLog{Node: node, Origin: fmt.Sprint(node, i)})
				}
			}
		}},
	} {
		for _, n := range []uint32{c.warnAt - 1, c.warnAt} {
			db := worldAtProtocol(t, 5)
			edit(db, func(txn *memdb.Txn) { c.fill(txn, n) })

			caps := NewView(db, 0).LifetimeCaps()
			reported := slices.ContainsFunc(caps, func(u entity.QuotaUsage) bool { return u.Name() == c.name && u.NearlyFull() })
			if reported != (n == c.warnAt) {
				t.Errorf("%s at %d: got %+v", c.name, n, caps)
			}
		}
	}
}
