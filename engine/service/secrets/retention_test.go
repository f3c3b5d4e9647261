package secrets_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

func TestEveryDeletedSecretIsRecoverable(t *testing.T) {
	for _, path := range []string{"db", strings.Repeat("é", 126)} {
		f, ctx, ref := newFixture(t), t.Context(), secrets.Ref{Store: "kv", Path: path}
		for _, value := range []string{"a", "b"} {
			f.write(ref, value)
			f.Check(f.Engine.Secrets.SetSecretMetadata(ctx, f.app, ref, secrets.MetadataChange{RequireCAS: new(true)}))
			f.Check(errorOf(f.Engine.Secrets.DestroySecret(ctx, f.app, ref, secrets.Destruction{All: true})))
		}
		f.write(ref, "c")
		if got := names(f.Engine.Secrets.ListSecrets(ctx, f.app, "kv", "", usecase.Range{})); got != path {
			t.Errorf("the application lists %q", got)
		}
		var values []string
		for name := range strings.FieldsSeq(names(f.Engine.Secrets.ListSecrets(ctx, owner(), "kv", "", usecase.Range{}))) {
			if ref.Path = name; name != path {
				f.Check(f.Engine.Secrets.CancelSecretDestruction(ctx, owner(), ref, nil))
			}
			v, err := f.Engine.Secrets.ReadSecret(ctx, f.app, ref, 1)
			f.Check(err)
			values = append(values, string(v.Data.Reveal()))
		}
		if slices.Sort(values); strings.Join(values, "") != "abc" {
			t.Errorf("the secrets hold %q", values)
		}
	}
}

func TestPruningIsADestruction(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.Check(f.Engine.Secrets.ConfigureSecretStore(ctx, owner(), "kv", nil, entity.RetentionChange{MaxVersions: new(uint32(1))}))
	for _, value := range []string{"one", "two", "three"} {
		f.write(db, value)
	}
	f.reads(2, secrets.ErrNoSecret)
	if at := f.stored()[0].DestroyAt; at != enginetest.Start+entity.DefaultDestroyWait {
		t.Errorf("the version is erased after %d ms", at-enginetest.Start)
	}
	f.Check(f.Engine.Secrets.CancelSecretDestruction(ctx, owner(), db, []uint32{2}))

	f.AddUser(entity.User{ID: "ben", Name: "ben", Roles: []entity.Role{entity.Owner}})
	f.settings(entity.Settings{Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}}})
	f.write(db, "four")
	for range 2 {
		f.Clock.Advance(4 * 24 * time.Hour)
		f.Check(f.Engine.Periodic.RunTasks(ctx))
	}
	f.reads(2, "two")
	f.reads(3, "three")
	if oldest := f.stored()[0].Number; oldest != 2 {
		t.Errorf("the oldest stored version is %d", oldest)
	}
}

func TestPruningDuringARead(t *testing.T) {
	f := newFixture(t)
	f.Check(f.Engine.Secrets.ConfigureSecretStore(t.Context(), owner(), "kv", nil, entity.RetentionChange{MaxVersions: new(uint32(1))}))
	f.write(db, "one")
	v := f.stored()[0]
	f.Node = enginetest.Open(t, f.State.Snapshot(), f.hsm.install) // with an empty key cache
	f.hsm.onExpand = func() {
		f.hsm.onExpand = nil
		f.Apply(command.PutSecret{Replaces: 1, ErasePrunedAt: 1, Version: entity.SecretVersion{
			SecretRef: v.SecretRef, Number: 2, Sealed: v.Sealed, Size: v.Size, CreatedAt: v.CreatedAt, CreatedBy: v.CreatedBy,
		}})
	}
	f.reads(0, "one")
	f.reads(1, secrets.ErrNoSecret)
}
