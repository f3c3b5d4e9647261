package secrets_test

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/secrets"
)

// importOf returns the import of a version of db. The number 0 imports only the metadata.
func importOf(current, number uint32, value string) *secrets.Import {
	in := &secrets.Import{Ref: db, CreatedAt: 1000, Current: current}
	if number != 0 {
		in.Version = &secrets.ImportVersion{
			Number: number, CreatedAt: 2000, Value: []byte(value),
			Equals: func(b []byte) bool { return string(b) == value },
		}
	}
	return in
}

// imports runs an import as a dry run and for real. The expected result is Changed, or an error.
func (f *fixture) imports(in *secrets.Import, want any) (differences string) {
	f.t.Helper()
	for _, in.DryRun = range []bool{true, false} {
		res, err := f.Engine.Secrets.ImportSecret(f.t.Context(), owner(), in)
		if wantErr, ok := want.(error); ok {
			f.fails(err, wantErr)
		} else if err != nil || res.Changed != want {
			f.t.Errorf("dry run %t: got %+v, %v; want changed=%v", in.DryRun, res, err, want)
		}
		differences = strings.Join(res.Differences, "; ")
	}
	return differences
}

func TestImportKeepsNumbersAndExpiry(t *testing.T) {
	f := newFixture(t)
	f.imports(importOf(4, 1, "one"), true)
	f.reads(0, secrets.ErrUnreadable) // an older version never becomes the current one
	expiring := importOf(4, 4, "four")
	expiring.Version.ExpiresAt = enginetest.Start + 1000
	f.imports(expiring, true)
	f.imports(expiring, false)
	f.reads(0, "four")
	f.reads(1, "one")
	f.reads(2, secrets.ErrUnreadable)
	if got := f.imports(importOf(4, 4, "four"), false); !strings.Contains(got, "expiry of version 4") {
		t.Errorf("the differences are %q, want the expiry", got)
	}
	f.Clock.Advance(time.Second)
	f.reads(0, secrets.ErrUnreadable)

	f.imports(importOf(5, 5, "five"), true)
	f.imports(importOf(6, 0, ""), true) // deleted at the source
	f.reads(0, secrets.ErrUnreadable)
	if next := f.write(db, "seven"); next != 7 {
		t.Errorf("the next write has the number %d, want 7", next)
	}
}

func TestImportOverwritesNothing(t *testing.T) {
	f := newFixture(t)
	f.imports(importOf(1, 1, "one"), true)
	f.imports(importOf(1, 1, "other"), fault.Conflict)
	recreated := importOf(2, 2, "two")
	recreated.CreatedAt++
	f.imports(recreated, fault.Conflict)
	f.write(db, "written here")
	f.imports(importOf(3, 3, "three"), fault.Conflict)
	f.imports(importOf(3, 0, ""), fault.Conflict)
	f.reads(0, "written here")

	native := importOf(1, 1, "same")
	native.Path, native.Labels = "native", map[string]string{"a": "b"}
	f.write(native.Ref, "same")
	if got := f.imports(native, false); !strings.Contains(got, "labels") {
		t.Errorf("the differences are %q, want the labels", got)
	}
	native.Current, native.Version.Number = 2, 2
	f.imports(native, fault.Conflict)
}

func TestImportRevivesNothing(t *testing.T) {
	ctx := t.Context()
	for name, remove := range map[string]func(*fixture) error{
		"deleted":   func(f *fixture) error { return f.Engine.Secrets.DeleteSecretVersions(ctx, f.app, db, nil) },
		"destroyed": func(f *fixture) error { return f.destroy(f.app, secrets.Destruction{Versions: []uint32{2}}) },
		"removed":   func(f *fixture) error { return f.destroy(f.app, secrets.Destruction{All: true}) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.imports(importOf(2, 2, "two"), true)
			f.Check(remove(f))
			for range 2 {
				f.imports(importOf(2, 2, "two"), fault.Conflict)
				f.imports(importOf(3, 3, "three"), fault.Conflict)
				f.reads(0, fault.NotFound)
				if len(f.stored()) > 0 && name != "deleted" {
					f.Apply(command.ShredSecrets{Tenant: enginetest.TenantID, At: f.stored()[0].DestroyAt})
				}
			}
			if left := len(f.stored()); (left == 0) == (name == "deleted") {
				t.Errorf("%d versions are stored after the waiting period", left)
			}
		})
	}
}

func TestImportOmitsWhatWasDeletedBeforeTheCopy(t *testing.T) {
	f := newFixture(t)
	f.imports(importOf(4, 4, "four"), true)
	f.Check(f.destroy(f.app, secrets.Destruction{Versions: []uint32{2, 5}}))
	f.Check(f.Engine.Secrets.DeleteSecretVersions(t.Context(), f.app, db, []uint32{3}))
	f.imports(importOf(4, 3, "three"), fault.Conflict)
	f.imports(importOf(4, 2, "two"), fault.Conflict)
	f.imports(importOf(4, 1, "one"), true)
	f.imports(importOf(5, 5, "five"), true) // it did not exist at the destruction
}

func TestImportRemembersADeletedStore(t *testing.T) {
	f := newFixture(t)
	f.imports(importOf(1, 1, "one"), true)
	f.Check(f.destroy(f.app, secrets.Destruction{All: true}))
	f.Apply(command.ShredSecrets{Tenant: enginetest.TenantID, At: f.stored()[0].DestroyAt})
	f.Check(f.Engine.Secrets.DeleteSecretStore(t.Context(), owner(), db.Store))
	f.Check(errorOf(f.Engine.Secrets.CreateSecretStore(t.Context(), owner(), db.Store)))
	in := importOf(1, 1, "one")
	f.imports(in, fault.Conflict)
	in.Recreate = true
	f.imports(in, true)
	in.Recreate = false
	f.imports(in, false)
	in.Path = "other"
	f.imports(in, true)
}

func TestImportConfiguresOnlyAnUnusedStore(t *testing.T) {
	f := newFixture(t)
	f.Check(errorOf(f.Engine.Secrets.CreateSecretStore(t.Context(), owner(), "unused")))
	f.write(db, "one")
	in := &secrets.Import{Ref: secrets.Ref{Store: "unused"}, Retention: entity.SecretRetention{DeleteAfter: 1000}}
	f.imports(in, true)
	f.imports(in, false)
	if in.Store = db.Store; f.imports(in, false) == "" {
		t.Error("the settings of a store in use are not reported")
	}
}

func TestImportLimits(t *testing.T) {
	f := newFixture(t)
	large := strings.Repeat("x", 64<<10+1)
	f.fails(errorOf(f.Engine.Secrets.WriteSecret(t.Context(), f.app, db, []byte(large), nil)), fault.TooLarge)
	f.imports(importOf(1, 1, large), fault.TooLarge)
	f.imports(importOf(1, 2, "beyond"), fault.Malformed)
	for _, role := range []entity.Role{entity.Viewer, entity.Developer, entity.Operator, entity.Auditor} {
		f.AddUser(entity.User{ID: string(role), Name: string(role), Roles: []entity.Role{role}})
		in, user := importOf(1, 1, "guess"), enginetest.UserCall(string(role))
		for _, in.DryRun = range []bool{true, false} {
			f.fails(errorOf(f.Engine.Secrets.ImportSecret(t.Context(), user, in)), fault.Forbidden)
			f.fails(errorOf(f.Engine.Secrets.ImportSecret(t.Context(), f.app, in)), fault.Forbidden)
		}
	}
}
