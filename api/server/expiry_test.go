package server_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/expiry"
	"cryptoserve/engine/record/entity"
)

// expiringTokens returns a node with scanned tokens, of which some are due, and an admin's status request.
func expiringTokens(tb testing.TB, total, due int) (f *fixture, status func() []byte) {
	tb.Helper()
	f = newFixture(tb)
	f.AddUser(entity.User{ID: "user_erin", Tenant: enginetest.TenantID, Name: "erin", Roles: []entity.Role{entity.Admin}})
	on := func(days int) int64 { return f.Clock.Now().AddDate(0, 0, days).UnixMilli() }

	f.Edit(func(txn *memdb.Txn) {
		for i := range total {
			id := fmt.Sprint("app_", i/entity.IssuedTokensMax)
			if i%entity.IssuedTokensMax == 0 {
				app := statetest.NewApplication(enginetest.TenantID, id).Application
				app.SealedKey = statetest.Fill(60, 1)
				f.Check(txn.Insert("applications", &app))
			}

			name, end := fmt.Sprint("token_", i), on(200)
			if i < due {
				end = on(1)
			}
			f.Check(txn.Insert("tokens", &entity.OpaqueToken{
				Hash: sha256.Sum256([]byte(name)), ID: name, Name: name, Tenant: enginetest.TenantID, Application: id,
				Kind: entity.TokenIssued, CreatedAt: on(-89), ExpiresAt: end, NotAfter: end,
			}))
		}
	})
	f.Engine.Compliance.ScanExpiries(nil)

	asAdmin := func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+enginetest.SessionToken("user_erin")) }
	method, path, body := f.parse("GET /api/v1/overview")
	return f, func() []byte {
		if got := f.Engine.Compliance.ExpiryCounts()[expiry.Credential]; got != due { // as a node does for its findings
			tb.Fatalf("counted %d credentials, want %d", got, due)
		}

		a := f.do(tb, method, path, body, asAdmin)
		if a.StatusCode != http.StatusOK {
			tb.Fatalf("got %s, want 200", a.Status)
		}
		return a.body
	}
}

func TestExpiryListAddsNoScanToStatus(t *testing.T) {
	t.Parallel()
	f, status := expiringTokens(t, expiry.MaxItems+20, expiry.MaxItems+5)

	var o wire.Overview
	visits := f.Visits(func() { f.Check(json.Unmarshal(status(), &o)) })
	if visits >= paddingRecords {
		t.Errorf("status visits %d records, want no scan", visits)
	}
	if len(o.Expiring) != expiry.MaxItems || o.ExpiringOmitted != 5 {
		t.Errorf("got %d items and %d omitted, want a full list and 5", len(o.Expiring), o.ExpiringOmitted)
	}
}

func TestIdleNodeDoesNotRescanExpiries(t *testing.T) {
	t.Parallel()
	f, _ := expiringTokens(t, 2, 1)

	f.Clock.Advance(time.Hour)
	if f.Engine.Compliance.ScanExpiries(nil) {
		t.Error("got a scan, want none while nothing changes")
	}

	f.Clock.Advance(24 * time.Hour)
	if !f.Engine.Compliance.ScanExpiries(nil) {
		t.Error("got no scan, want one after a token has expired")
	}
}

// BenchmarkStatusWithExpiries measures a status request that lists ten items, and the background scan.
func BenchmarkStatusWithExpiries(b *testing.B) {
	for _, credentials := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(credentials, "/request"), func(b *testing.B) {
			f, status := expiringTokens(b, credentials, 10)
			for b.Loop() {
				status()
			}
			b.ReportMetric(float64(f.Visits(func() { status() })), "records/op")
		})

		b.Run(fmt.Sprint(credentials, "/background"), func(b *testing.B) {
			f, _ := expiringTokens(b, credentials, 10)
			for b.Loop() {
				expiry.Scan(f.State.View(), nil, f.Clock.Now().UnixMilli())
			}
		})
	}
}
