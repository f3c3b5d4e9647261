package kmipobjects_test

import (
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

func markSensitive(o *entity.KMIPObject) { o.Sensitive = true }

func notExtractable(o *entity.KMIPObject) { o.NotExtractable = true }

// recoverAs recovers an object as a new user with the given role.
func (f *fixture) recoverAs(name string, role entity.Role, id string) error {
	f.AddUser(entity.User{ID: name, Name: name, Email: name + "@example.com", Roles: []entity.Role{role}})
	text := func(a entity.ObjectAttribute) string { return string(a.Value) }
	return errorOf(f.Engine.KMIP.RecoverKMIPObject(f.t.Context(), enginetest.UserCall(name), id, text))
}

func TestInvariant17OnlyAnOwnerUndoesALock(t *testing.T) {
	f := newFixture(t)
	id, born := f.key(), f.key(markSensitive)
	f.Check(f.update(id, markSensitive))
	f.fails(f.recoverAs("ann", entity.Admin, id), fault.Forbidden)
	f.Check(f.destroy(id))
	f.Check(f.recoverAs("bob", entity.Admin, id))
	f.fails(errorOf(f.get(id)), kmipobjects.ErrSensitive)
	f.Check(f.destroy(id))
	f.Check(f.recoverAs("cy", entity.Owner, id))
	f.fails(errorOf(f.get(id)), kmipobjects.ErrSensitive)
	f.fails(f.recoverAs("cy2", entity.Owner, id), fault.Conflict) // a repetition
	f.fails(errorOf(f.Engine.KMIP.UnlockKMIPObject(t.Context(), enginetest.UserCall("bob"), id, nil)), fault.Forbidden)
	f.Check(errorOf(f.Engine.KMIP.UnlockKMIPObject(t.Context(), enginetest.UserCall("cy"), id, nil)))
	f.material(id)

	f.fails(f.recoverAs("di", entity.Owner, born), fault.Conflict)
	f.Check(f.update(born, notExtractable))
	f.Check(f.recoverAs("ed", entity.Owner, born))
	f.fails(errorOf(f.get(born)), kmipobjects.ErrSensitive)
}

func TestInvariant17LockExpiresUnlessDestructionsNeedApproval(t *testing.T) {
	f := newFixture(t)
	early, late := f.key(), f.key(named("disk"))
	f.Check(f.update(early, markSensitive))
	f.settings(entity.Settings{Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}}})
	f.Check(f.update(late, func(o *entity.KMIPObject) { o.Sensitive, o.Names = true, nil }))
	for _, step := range []struct {
		elapsed     time.Duration
		early, late int
	}{{6 * 24 * time.Hour, 1, 2}, {2 * 24 * time.Hour, 0, 1}} {
		f.Clock.Advance(step.elapsed)
		f.Check(f.Engine.Periodic.RunTasks(t.Context()))
		tenant := f.State.View().Tenant(enginetest.TenantID)
		if a, b := tenant.KMIPObject(early).Locks, tenant.KMIPObject(late).Locks; len(a) != step.early || len(b) != step.late {
			t.Errorf("after another %v, the locks are %+v and %+v", step.elapsed, a, b)
		}
	}
}
