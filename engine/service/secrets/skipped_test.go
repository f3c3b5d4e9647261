package secrets_test

import (
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
)

func TestUsersRequestSkipsNoVersion(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	s := f.Engine.Secrets
	for _, value := range []string{"one", "two", "three"} {
		f.write(db, value)
	}

	destruction := secrets.Destruction{Versions: []uint32{1}, Reason: "leaked"}
	f.Check(f.destroy(testbed.Forced(owner()), destruction))
	f.Check(s.DeleteSecretVersions(ctx, owner(), db, []uint32{3}))

	missing := secrets.Destruction{Versions: []uint32{2, 12}, Reason: "leaked"}
	f.fails(f.destroy(testbed.Forced(owner()), missing), fault.NotFound)
	f.fails(s.DeleteSecretVersions(ctx, owner(), db, []uint32{2, 12}), fault.NotFound)
	f.fails(s.UndeleteSecretVersions(ctx, owner(), db, []uint32{3, 12}), fault.NotFound)
	f.fails(s.CancelSecretDestruction(ctx, owner(), db, []uint32{1, 12}), fault.NotFound)
	f.fails(s.CancelSecretDestruction(ctx, owner(), db, []uint32{1, 2}), fault.Conflict)
	f.fails(s.DeleteSecretVersions(ctx, owner(), db, []uint32{2, 1}), fault.Conflict)
	f.fails(s.UndeleteSecretVersions(ctx, owner(), db, []uint32{3, 1}), fault.Conflict)

	later := destruction
	later.WaitDays = new(30)
	f.fails(f.destroy(owner(), later), fault.Conflict)

	f.reads(1, secrets.ErrUnreadable)
	f.reads(2, "two")
	f.reads(3, secrets.ErrUnreadable)

	// The requested state already holds.
	f.Check(f.destroy(owner(), destruction))
	f.Check(s.DeleteSecretVersions(ctx, owner(), db, []uint32{3}))
	f.Check(s.UndeleteSecretVersions(ctx, owner(), db, []uint32{2}))

	// An application skips versions, as in Vault.
	f.Check(s.UndeleteSecretVersions(ctx, f.app, db, []uint32{1, 3, 12}))
	f.reads(3, "three")
}

func TestRecoveredVersionIsNotPrunedAgain(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.Check(f.Engine.Secrets.ConfigureSecretStore(ctx, owner(), "kv", nil, entity.RetentionChange{MaxVersions: new(uint32(2))}))
	for _, value := range []string{"one", "two", "three"} {
		f.write(db, value)
	}

	f.Check(f.Engine.Secrets.CancelSecretDestruction(ctx, owner(), db, nil))
	f.write(db, "four")

	f.reads(1, "one")
	f.reads(2, secrets.ErrNoSecret)
	f.reads(3, "three")
}
