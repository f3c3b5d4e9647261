package state

import (
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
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
	const n = entity.LoginTokensMax + 1
	db := loginWorld(t, n)
	if got := len(strings.Fields(usableTokens(NewView(db, 0)))); got != n+1 {
		t.Fatalf("%d tokens remain of %d", got, n+1)
	}
	setQuota(db, entity.QuotaLoginTokens, entity.PerApplication, n+1)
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
	setQuota(db, entity.QuotaLoginTokens, entity.PerApplication, 5)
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

// However many tokens other applications hold, an application that has a login token can replace it.
func TestLoginsLeaveAReserve(t *testing.T) {
	for held, share := range map[int]int{0: 10_000, 1: 9500, entity.LoginTokensMax: 8000} {
		base := loginWorld(t, held)
		for scope, tenant := range map[entity.QuotaScope]string{entity.PerTenant: "ten-a", entity.PerCluster: ""} {
			for used, added := range map[int]int{share - 1: 1, share: 0, 10_001: 0} {
				db := base.Snapshot()
				setQuota(db, "tokens", scope, 10_000)
				setRecordCount(db, tableTokens, tenant, "", used)
				out := applyAll(t, db, loginFrom("a", "new", 11))[0]
				got := len(strings.Fields(usableTokens(NewView(db, 0)))) - 1 // without the secret ID
				if got != held+added || (out.Refused != 0) != (got == 0) {
					t.Errorf("with %d of the %s's %d tokens: %d after the login, %+v", held, scope, used, got, out)
				}
			}
		}
	}
}

func TestLoginsReplaceExpiredTokensOfOthersFirst(t *testing.T) {
	db, expired := loginWorld(t, 1), loginFrom("a", "expired", 1).Token
	expired.Application, expired.ExpiresAt = "other", 2
	edit(db, func(txn *memdb.Txn) { put(txn, tableTokens, &expired) })
	setQuota(db, "tokens", entity.PerTenant, 3)
	mustApply(t, db, loginFrom("a", "new", 11))
	if v := NewView(db, 0); usableTokens(v) != "0 new secret" || v.OpaqueToken(expired.Hash) != nil {
		t.Errorf("usable tokens %q, expired token %v", usableTokens(v), v.OpaqueToken(expired.Hash))
	}
}

// The counts choose the token to evict, so a node that loaded a snapshot must have the same ones.
func TestTokenCountsSurviveASnapshot(t *testing.T) {
	db, loaded := loginWorld(t, 3), New()
	setQuota(db, entity.QuotaLoginTokens, entity.PerApplication, 5)
	mustApply(t, db, loginFrom("b", "revoked", 11), loginFrom("", "local", 12), loginFrom("c", "evicts", 13), revokeToken("revoked"))
	edit(loaded, func(txn *memdb.Txn) {
		if err := NewView(db, 0).EncodeItems(func(item []byte) error {
			_, err := DecodeItems(txn, item)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	})
	for index := range recordCountIndexes {
		got, want := all[recordCount](loaded.Txn(false), tableRecordCounts, index), all[recordCount](db.Txn(false), tableRecordCounts, index)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the counts differ in index %s", index)
		}
	}
}
