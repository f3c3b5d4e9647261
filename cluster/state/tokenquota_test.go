package state

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// loginWorld returns a world at protocol version 5 whose application in ten-a has n login tokens from one network.
func loginWorld(t *testing.T, n int) *memdb.MemDB {
	t.Helper()
	db := worldAtProtocol(t, 5)
	commands := []command.Command{managedKey("managed", false), secretIDToken("secret")}
	for i := range n {
		commands = append(commands, loginFrom("a", fmt.Sprint(i), 10))
	}
	mustApply(t, db, commands...)
	return db
}

func loginFrom(network, name string, at int64) command.CreateOpaqueToken {
	c := appRoleToken(name)
	c.Token.Name, c.Token.CreatedAt = network, at
	return c
}

func TestLoginsNeitherEvictNorScan(t *testing.T) {
	const n = directory.LoginTokensMax + 1
	db := loginWorld(t, n)
	if got := len(strings.Fields(usableTokens(NewView(db, 0)))); got != n+1 {
		t.Fatalf("%d tokens remain of %d", got, n+1)
	}
	setQuota(db, directory.QuotaLoginTokens, directory.PerApplication, n+1)
	late := loginFrom("a", "after all have expired", statetest.ExpiryTime)
	late.Token.ExpiresAt++
	for i, c := range []command.Command{
		loginFrom("a", "fits", 11), loginFrom("a", "evicts", 12), issuedToken("issued"),
		command.PurgeOpaqueTokens{Tenant: "ten-a", Before: 13}, late,
	} {
		var visits atomic.Int64
		edit(db, func(txn *memdb.Txn) {
			db.CountVisits(&visits)
			defer db.CountVisits(nil)
			if out := apply(txn, c); out.Refused != 0 || visits.Load() > n/5 {
				t.Errorf("command %d visited %d records: %+v", i, visits.Load(), out)
			}
		})
	}
}

func TestEvictionOrder(t *testing.T) {
	db := loginWorld(t, 0)
	setQuota(db, directory.QuotaLoginTokens, directory.PerApplication, 5)
	brief := loginFrom("c", "brief", 6)
	brief.Token.ExpiresAt = 7
	mustApply(t, db, loginFrom("a", "elsewhere", 1), loginFrom("b", "renewed", 2),
		command.RenewOpaqueToken{Hash: appRoleToken("renewed").Token.Hash, At: 3, ExpiresAt: statetest.ExpiryTime},
		loginFrom("b", "1", 4), loginFrom("b", "2", 5), brief)
	for i, want := range []string{"1 2 3 elsewhere renewed secret", "2 3 4 elsewhere renewed secret"} {
		mustApply(t, db, loginFrom("b", fmt.Sprint(3+i), 7))
		if got := usableTokens(NewView(db, 0)); got != want {
			t.Errorf("tokens %q, want %q", got, want)
		}
	}
}

func TestLoginsLeaveAReserve(t *testing.T) {
	for held, share := range map[int]int{0: 1000, 1: 950, manyLoginTokens: 900} {
		for scope, tenant := range map[directory.QuotaScope]string{directory.PerTenant: "ten-a", directory.PerCluster: ""} {
			db := loginWorld(t, held)
			setQuota(db, "tokens", scope, 1000)
			setRecordCount(db, tableTokens, tenant, "", share)
			if out := applyAll(t, db, loginFrom("a", "new", 11))[0]; !strings.Contains(out.Detail, fmt.Sprint(scope, " has ", share)) {
				t.Errorf("with %d tokens in a full %s: %+v", held, scope, out)
			}
			setRecordCount(db, tableTokens, tenant, "", share-1)
			mustApply(t, db, loginFrom("a", "new", 11))
			if got := len(strings.Fields(usableTokens(NewView(db, 0)))); got != held+2 {
				t.Errorf("%d tokens remain of %d", got, held+2)
			}
		}
	}
}
