package incidents_test

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/service/transit"
)

func wantUses(w *testbed.Fixture, object string, want int) {
	w.T.Helper()
	req := auditquery.SearchRequest{Object: object, Category: "use"}
	listed, err := w.Engine.Audit.SearchAudit(w.T.Context(), w.Owner(), &req)
	w.Check(err)
	req.GroupBy = audit.BySubject
	summary, err := w.Engine.Audit.SearchAudit(w.T.Context(), w.Owner(), &req)
	w.Check(err)
	records, counted := 0, 0
	for i := range listed.Records {
		if listed.Records[i].Result != "started" {
			records++
		}
	}
	for i := range summary.Groups {
		counted += summary.Groups[i].Count
	}
	if records != want || counted != want {
		w.T.Errorf("%s has %d records and %d counted uses, want %d", object, records, counted, want)
	}
}

func TestDeletedKeyKeepsItsHistory(t *testing.T) {
	t.Parallel()
	w := testbed.NewTransitKeyFixture(t, testbed.SearchOwnLog)
	for name, kind := range map[string]entity.TransitType{"context:t-aes": entity.TransitAES256, "key:t-ed": entity.TransitEd25519} {
		prefix, key, _ := strings.Cut(name, ":")
		for _, uses := range []int{3, 2, 1} {
			w.SkipAhead(time.Second)
			info := w.CreateTransitKey(transit.KeySpec{Name: key, Type: kind})
			for range uses {
				w.Check(w.UseVersion(info, 1))
			}
			if uses > 1 {
				w.Check(testbed.Second(w.ConfigureTransitKey(key, transit.KeyConfig{DeletionAllowed: new(true)})))
				w.Check(w.Engine.Transit.DeleteKey(t.Context(), w.Call(), key))
			}
		}
		wantUses(w, name, 1)
		var aside []*entity.Context
		for _, c := range w.Store.View().Tenant(w.Tenant).Contexts() {
			if c.FormerName == key {
				aside = append(aside, c)
			}
		}
		if aside[0].CreatedAt > aside[1].CreatedAt {
			aside[0], aside[1] = aside[1], aside[0]
		}
		wantUses(w, prefix+":"+aside[0].Name, 3)
		wantUses(w, prefix+":"+aside[1].Name, 2)
	}
}

func TestRemovedSecretKeepsItsHistory(t *testing.T) {
	t.Parallel()
	w, ctx := testbed.New(t, testbed.SearchOwnLog), t.Context()
	w.Check(testbed.Second(w.Engine.Secrets.CreateSecretStore(ctx, w.Owner(), "kv")))
	app, err := w.Engine.Applications.CreateApplication(ctx, w.Owner(), applications.ApplicationSpec{
		Name: "writer", SecretGrants: []entity.SecretGrant{{Store: "kv", Path: "db", Read: true, Write: true}},
	})
	w.Check(err)
	ref := secrets.Ref{Store: "kv", Path: "db"}
	w.Check(testbed.Second(w.Engine.Secrets.WriteSecret(ctx, w.ApplicationCall(app), ref, []byte("{}"), nil)))
	w.WantSecret(app, ref, 0, "{}")
	w.Check(w.Engine.Secrets.RemoveSecret(ctx, w.ApplicationCall(app), ref))
	w.SkipAhead(time.Second)
	w.Check(testbed.Second(w.Engine.Secrets.WriteSecret(ctx, w.ApplicationCall(app), ref, []byte("{}"), nil)))
	wantUses(w, "secret:kv/db", 1)
	for s := range w.Store.View().Tenant(w.Tenant).SecretsIn("kv", entity.Span{Prefix: "db."}) {
		wantUses(w, "secret:"+s.Name(), 2)
		return
	}
	t.Error("no secret was set aside")
}
