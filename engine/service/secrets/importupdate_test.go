package secrets_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
	"cryptoserve/engine/usecase"
)

var source = entity.ImportSource{Mount: "https://vault.example/kv", Name: db.Path}

// updateOf is like importOf for an update. The source has re-created the secret the given number of times.
func updateOf(recreations int64, current, number uint32, value string) *secrets.Import {
	in := importOf(current, number, value)
	in.CreatedAt += recreations
	in.Migration = usecase.Migration{Source: source, Update: true}
	return in
}

// migrate runs an import, and checks that a dry run predicts it and that repeating it changes nothing.
func (f *fixture) migrate(in *secrets.Import) secrets.ImportResult {
	f.t.Helper()
	run := func(dryRun bool) secrets.ImportResult {
		in.DryRun = dryRun
		res, err := f.Engine.Secrets.ImportSecret(f.t.Context(), owner(), in)
		f.Check(err)
		return res
	}

	predicted := run(true)
	res := run(false)
	if !reflect.DeepEqual(predicted, res) { //nolint:govet // the conflicts must match in every field
		f.t.Errorf("got %+v, want the dry run's %+v", res, predicted)
	}
	if again := run(false); again.Changed || again.Offset != res.Offset {
		f.t.Errorf("the repetition returned %+v, want no change and the offset %d", again, res.Offset)
	}
	return res
}

func TestUpdateRenumbersARecreatedSecret(t *testing.T) {
	f := newFixture(t)
	first := updateOf(0, 2, 2, "old")
	first.Retention.MaxVersions = 1
	f.migrate(first)

	f.fails(errorOf(f.Engine.Secrets.ImportSecret(t.Context(), owner(), updateOf(1, 2, 1, "one"))), fault.Conflict)
	f.imports(updateOf(1, 0, 0, ""), fault.Conflict)
	f.reads(0, "old")

	if res := f.migrate(updateOf(1, 2, 2, "two")); !res.Updated || res.Offset != 2 || res.Replaced != 2 {
		t.Errorf("got %+v, want an update that replaces version 2, with the offset 2", res)
	}
	f.migrate(updateOf(1, 2, 1, "one"))
	f.migrate(updateOf(1, 3, 0, "")) // written and deleted at the source
	f.reads(0, secrets.ErrUnreadable)
	f.migrate(updateOf(1, 3, 3, "undeleted"))
	f.migrate(updateOf(2, 1, 1, "again"))

	for number, want := range map[uint32]string{0: "again", 2: "old", 3: "one", 4: "two", 5: "undeleted", 6: "again"} {
		f.reads(number, want)
	}
}

func TestUpdateKeepsAnUnversionedValueRecoverable(t *testing.T) {
	f := newFixture(t)
	f.Check(f.Engine.Secrets.DeleteSecretStore(t.Context(), owner(), db.Store))
	f.Check(errorOf(f.Engine.Secrets.CreateUnversionedStore(t.Context(), owner(), db.Store)))
	f.app = f.application("flat", entity.SecretGrant{Store: db.Store, Path: "*", Read: true, Write: true})

	for _, value := range []string{"old", "newer", "newest"} {
		in := updateOf(0, 1, 1, value)
		in.CreatedAt = 0
		f.migrate(in)
		f.reads(0, value)
	}

	f.reads(1, secrets.ErrNoSecret)
	if at := f.stored()[0].DestroyAt; at != 0 {
		t.Errorf("the old value is erased at %d, want no destruction", at)
	}
	f.Check(f.Engine.Secrets.CancelSecretDestruction(t.Context(), owner(), db, []uint32{1}))
	f.reads(1, "old")

	f.write(db, "mine")
	f.imports(updateOf(0, 1, 1, "theirs"), usecase.CauseChangedHere)
	f.reads(0, "mine")
}

func TestUpdateNeedsTheRecordedSource(t *testing.T) {
	f := newFixture(t)
	f.imports(importOf(1, 1, "old"), true)

	in := updateOf(1, 1, 1, "new")
	f.imports(in, usecase.CauseNoSource)
	in.Update = false
	f.imports(in, usecase.CauseNeedsUpdate)
	in.Adopt = true
	f.imports(in, fault.Malformed)
	in.Update = true
	f.fails(errorOf(f.Engine.Secrets.ImportSecret(t.Context(), f.app, in)), fault.Forbidden)
	f.reads(0, "old")
	f.migrate(in)

	for _, other := range []entity.ImportSource{{Mount: "other", Name: source.Name}, {Mount: source.Mount, Name: "other"}} {
		for _, foreign := range []*secrets.Import{updateOf(2, 1, 1, "foreign"), updateOf(1, 2, 2, "foreign")} {
			foreign.Source = other
			foreign.Adopt = true
			f.imports(foreign, usecase.CauseOtherSource)
		}
	}
	f.reads(0, "new")
}

func TestUpdateLeavesLocalChangesAlone(t *testing.T) {
	ctx := t.Context()
	for name, change := range map[string]func(*fixture){
		"written":   func(f *fixture) { f.write(db, "mine") },
		"deleted":   func(f *fixture) { f.Check(f.Engine.Secrets.DeleteSecretVersions(ctx, f.app, db, nil)) },
		"destroyed": func(f *fixture) { f.Check(f.destroy(f.app, secrets.Destruction{Versions: []uint32{1}})) },
		"removed":   func(f *fixture) { f.Check(f.destroy(f.app, secrets.Destruction{All: true})) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.migrate(updateOf(0, 1, 1, "old"))

			racing := updateOf(1, 1, 1, "new")
			racing.Version.Equals = func([]byte) bool {
				change(f) // between the comparison and the commit
				return false
			}
			f.fails(errorOf(f.Engine.Secrets.ImportSecret(ctx, owner(), racing)), fault.Conflict)

			f.imports(updateOf(1, 1, 1, "new"), usecase.CauseChangedHere)
			f.imports(updateOf(0, 3, 3, "new"), usecase.CauseChangedHere)
		})
	}
}

// blocks checks that an import changes nothing and names the cause, with or without Update, and that the advised import
// under a new path succeeds.
func (f *fixture) blocks(in *secrets.Import, cause, newPath string) {
	f.t.Helper()
	before := f.stored()
	for _, in.Update = range []bool{false, true} {
		for _, in.DryRun = range []bool{true, false} {
			_, err := f.Engine.Secrets.ImportSecret(f.t.Context(), owner(), in)
			if !errors.Is(err, fault.Conflict) || !strings.Contains(err.Error(), cause) {
				f.t.Errorf("%s, update %t: got %v, want a conflict with %q", newPath, in.Update, err, cause)
			}
		}
	}
	if after := f.stored(); !reflect.DeepEqual(before, after) {
		f.t.Errorf("%s: got %d versions, want the same %d as before", newPath, len(after), len(before))
	}

	in.Path = newPath
	f.imports(in, true)
}

func TestUpdateRejectsARolledBackSource(t *testing.T) {
	f := newFixture(t)
	f.migrate(updateOf(0, 1, 1, "first"))
	f.migrate(updateOf(1, 2, 2, "two"))
	f.migrate(updateOf(1, 2, 1, "one"))

	f.blocks(updateOf(1, 1, 1, "one"), "rolled back", "earlier-version")
	f.blocks(updateOf(1, 1, 0, ""), "rolled back", "deleted-version")
	f.blocks(updateOf(1, 2, 2, "other"), "rolled back", "written-again")
	f.blocks(updateOf(0, 1, 1, "first"), "rolled back", "earlier-secret")
	f.reads(0, "two")

	f.migrate(updateOf(2, 1, 1, "recreated"))
	f.reads(0, "recreated")
}

func TestUpdateAddsNoVersionAfterARecovery(t *testing.T) {
	f := newFixture(t)
	f.migrate(updateOf(0, 2, 2, "two"))
	f.Apply(command.StartHistory{History: 99, At: enginetest.Start})
	f.imports(updateOf(0, 2, 2, "two"), false)

	// Version 1 was never copied, and its number is reserved, so its deletion leaves no record.
	f.Check(f.Engine.Secrets.DeleteSecretVersions(t.Context(), f.app, db, []uint32{1}))
	f.blocks(updateOf(0, 3, 3, "three"), "recovery", "newer-version")
	f.blocks(updateOf(0, 3, 1, "one"), "recovery", "deleted-version")
	f.blocks(updateOf(1, 1, 1, "recreated"), "recovery", "recreated")
	f.reads(0, "two")
}

func TestUpdateKeepsAnUnversionedValueAfterARecovery(t *testing.T) {
	f := newFixture(t)
	f.Check(f.Engine.Secrets.DeleteSecretStore(t.Context(), owner(), db.Store))
	f.Check(errorOf(f.Engine.Secrets.CreateUnversionedStore(t.Context(), owner(), db.Store)))
	f.migrate(updateOf(0, 1, 1, "old"))

	f.Apply(command.StartHistory{History: 99, At: enginetest.Start})
	f.imports(updateOf(0, 1, 1, "old"), false)
	f.blocks(updateOf(0, 1, 1, "new"), "recovery", "changed")
}

func TestLabelsFollowUntilTheyAreEdited(t *testing.T) {
	f := newFixture(t)
	in := updateOf(0, 1, 1, "one")
	relabel := func(team, want string, conflict error) {
		t.Helper()
		in.Labels = map[string]string{"team": team}
		res := f.migrate(in)
		meta, err := f.Engine.Secrets.SecretMetadata(t.Context(), owner(), db)
		f.Check(err)
		if meta.Labels["team"] != want || !errors.Is(res.MetadataConflict, conflict) {
			t.Errorf("got %v and %v, want %s and %v", meta.Labels, res.MetadataConflict, want, conflict)
		}
	}

	relabel("a", "a", nil)
	in.Update = false
	relabel("b", "a", usecase.CauseNeedsUpdate)
	in.Update = true
	relabel("b", "b", nil)

	racing := updateOf(0, 1, 1, "one")
	racing.Version.Equals = func([]byte) bool {
		mine := secrets.MetadataChange{Labels: map[string]string{"team": "mine"}}
		f.Check(f.Engine.Secrets.SetSecretMetadata(t.Context(), f.app, db, mine))
		return true
	}
	f.fails(errorOf(f.Engine.Secrets.ImportSecret(t.Context(), owner(), racing)), fault.Conflict)

	in = updateOf(1, 1, 1, "recreated")
	relabel("c", "mine", usecase.CauseChangedHere)
	f.reads(0, "recreated")
}

func (f *fixture) listsCopy(c *usecase.Call, want secrets.Copy) {
	f.t.Helper()
	list, err := f.Engine.Secrets.ListSecretTree(f.t.Context(), c, db.Store, "", usecase.Range{})
	f.Check(err)

	var got []secrets.Copy
	for _, entry := range list {
		got = append(got, entry.Copy)
	}
	if len(got) != 1 || got[0] != want {
		f.t.Errorf("got %+v, want only %+v", got, want)
	}
}

func TestOnlyUsersSeeTheSource(t *testing.T) {
	f := newFixture(t)
	f.migrate(updateOf(0, 1, 0, ""))
	f.listsCopy(owner(), secrets.Copy{Imported: true, Source: source, Unreadable: true})

	f.write(db, "mine")
	f.listsCopy(owner(), secrets.Copy{Imported: true, Source: source, WrittenHere: true})
	f.listsCopy(f.app, secrets.Copy{})
}
