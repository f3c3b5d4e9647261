package secrets_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

var allOfStore = entity.SecretGrant{Store: "kv", Path: "*", Read: true, Write: true}

func TestInvariant27SecretInServiceIsNotDestroyed(t *testing.T) {
	for name, unversioned := range map[string]bool{"KV version 2": false, "KV version 1": true} {
		t.Run(name, func(t *testing.T) {
			f, ctx := newFixture(t), t.Context()
			if unversioned {
				f.Check(f.Engine.Secrets.DeleteSecretStore(ctx, owner(), db.Store))
				f.Check(errorOf(f.Engine.Secrets.CreateUnversionedStore(ctx, owner(), db.Store)))
				f.app = f.application("again", allOfStore)
			}
			f.write(db, "one")
			f.reads(0, "one")

			whole := secrets.Destruction{All: true, Reason: "retired"}
			if err := f.destroy(owner(), whole); fault.CauseOf(err) != usecase.CauseLossRisk {
				t.Fatalf("got %v, want the loss guard's conflict", err)
			}
			f.fails(f.destroy(testbed.Forced(f.application("forcing", allOfStore)), whole), fault.Malformed)
			f.reads(0, "one")

			f.Check(f.Engine.Secrets.DeleteSecretVersions(ctx, owner(), db, []uint32{1}))
			f.Check(f.destroy(owner(), whole))
		})
	}
}
