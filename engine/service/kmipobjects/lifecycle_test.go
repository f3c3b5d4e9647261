package kmipobjects_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

func TestStates(t *testing.T) {
	f := newFixture(t)
	id := f.key(named("master"))
	f.isIn(id, entity.ObjectPreActive)
	f.Check(f.activate(id))
	f.fails(f.activate(id), kmipobjects.ErrState)
	f.fails(f.destroy(id), kmipobjects.ErrState)
	f.Check(f.revoke(id, false))
	f.Clock.Advance(time.Hour)
	f.Check(f.revoke(id, false))
	if o := f.describe(id); o.State != entity.ObjectDeactivated || o.DeactivationAt != enginetest.Start {
		t.Errorf("after two revocations: %+v", o.KMIPObject)
	}
	f.fails(f.activate(id), kmipobjects.ErrState)
	f.material(id)

	f.Check(f.destroy(id))
	f.isIn(id, entity.ObjectDestroyed)
	for _, err := range []error{errorOf(f.get(id)), f.destroy(id), f.activate(id), f.revoke(id, false), f.update(id, named("x"))} {
		f.fails(err, kmipobjects.ErrDestroyed)
	}
	if at := f.State.View().Tenant(enginetest.TenantID).SecretVersion("db", id, 1).DestroyAt; at != f.now()+entity.DefaultDestroyWait {
		t.Errorf("the material is erased after %d ms", at-f.now())
	}
	f.Check(f.revoke(id, true))
	f.isIn(id, entity.ObjectDestroyedCompromised)

	id = f.key(named("master"), active)
	f.Check(f.revoke(id, true))
	f.fails(f.revoke(id, false), kmipobjects.ErrState)
	f.isIn(id, entity.ObjectCompromised)

	template, err := f.register(draft(entity.ObjectTemplate, 0, 0), nil, active)
	f.Check(err)
	f.fails(f.activate(template.ID), kmipobjects.ErrState)
	f.Check(f.destroy(template.ID))
}

func TestDates(t *testing.T) {
	f := newFixture(t)
	id := f.key(func(o *entity.KMIPObject) { o.ActivationAt, o.DeactivationAt = f.now()+2*hour, f.now()+2*hour })
	f.isIn(id, entity.ObjectPreActive)
	f.Check(f.update(id, func(o *entity.KMIPObject) { o.ActivationAt -= hour }))
	f.Clock.Advance(time.Hour)
	f.isIn(id, entity.ObjectActive)
	f.fails(f.destroy(id), kmipobjects.ErrState)
	f.fails(f.update(id, func(o *entity.KMIPObject) { o.ActivationAt += hour }), kmipobjects.ErrState)
	f.fails(f.update(id, func(o *entity.KMIPObject) { o.DeactivationAt = 0 }), kmipobjects.ErrReadOnly)
	f.Check(f.update(id, func(o *entity.KMIPObject) { o.ProtectStopAt = f.now() }))
	f.fails(f.update(id, func(o *entity.KMIPObject) { o.ProtectStopAt += hour }), kmipobjects.ErrState)
	f.Clock.Advance(time.Hour)
	f.isIn(id, entity.ObjectDeactivated)
	f.fails(f.update(id, func(o *entity.KMIPObject) { o.DeactivationAt += hour }), kmipobjects.ErrState)

	f.Check(f.update(id, named("retired")))
	f.Clock.Advance(-2 * time.Hour)
	f.isIn(id, entity.ObjectDeactivated)
}

func TestUpdate(t *testing.T) {
	f := newFixture(t)
	f.key(named("taken"))
	id := f.key()
	for _, e := range []edit{
		func(o *entity.KMIPObject) { o.State = entity.ObjectActive },
		func(o *entity.KMIPObject) { o.UsageMask |= 1 },
		func(o *entity.KMIPObject) { o.Length = 128 },
		func(o *entity.KMIPObject) { o.NeverExtractable = true },
	} {
		f.fails(f.update(id, e), kmipobjects.ErrReadOnly)
	}
	f.fails(f.update(id, named(strings.Repeat("n", entity.MaxObjectText+1))), fault.Malformed)
	before := f.State.Applied()
	f.fails(f.update(id, named("taken")), kmipobjects.ErrNameTaken)
	if n := f.State.Applied() - before; n != 1 {
		t.Errorf("a taken name was proposed %d times", n)
	}
}

func TestExportRestrictionsArePermanent(t *testing.T) {
	f := newFixture(t)
	for want, set := range map[error]func(*entity.KMIPObject, bool){
		kmipobjects.ErrSensitive:      func(o *entity.KMIPObject, v bool) { o.Sensitive = v },
		kmipobjects.ErrNotExtractable: func(o *entity.KMIPObject, v bool) { o.NotExtractable = v },
	} {
		restrict := func(o *entity.KMIPObject) { set(o, true) }
		born, later := f.key(active, restrict), f.key(active)
		f.Check(f.update(later, restrict))
		for _, id := range []string{born, later} {
			f.fails(f.update(id, func(o *entity.KMIPObject) { set(o, false) }), kmipobjects.ErrReadOnly)
			f.fails(errorOf(f.get(id)), want)
			f.Check(errorOf(f.encrypt(id, gcm, kmipobjects.Message{})))
			if o := f.describe(id); (o.AlwaysSensitive || o.NeverExtractable) != (id == born) {
				t.Errorf("got %+v, want (AlwaysSensitive or NeverExtractable) = %v", o.KMIPObject, id == born)
			}
		}
	}
}

// raceWith applies a write of another node just before this node's next write.
func (f *fixture) raceWith(id string, e edit) {
	f.State.OnPropose(func(context.Context) error {
		f.State.OnPropose(nil)
		record := f.State.View().Tenant(enginetest.TenantID).Secret("db", id)
		next := record.KMIP.Clone()
		e(next)
		f.Apply(command.UpdateKMIPObject{Secret: record.SecretRef, Object: *next, At: f.now()})
		return nil
	})
}

func TestConcurrentWrites(t *testing.T) {
	f := newFixture(t)
	id := f.key()
	add := func(name string) edit {
		return func(o *entity.KMIPObject) { o.Attributes = append(o.Attributes, entity.ObjectAttribute{Name: name}) }
	}
	f.raceWith(id, add("x-theirs"))
	f.Check(f.update(id, add("x-ours")))
	if got := f.describe(id).Attributes; len(got) != 2 {
		t.Errorf("the attributes are %v", got)
	}
	f.raceWith(id, func(o *entity.KMIPObject) { o.State = entity.ObjectActive })
	f.fails(f.destroy(id), kmipobjects.ErrState)
}

func TestOnlyTheFirstGetWrites(t *testing.T) {
	f := newFixture(t)
	id, reader := f.key(), f.as("reader", grant("db", true, false))
	f.State.FailWrites(fault.New(fault.LedgerUnavailable, "test", ""))
	reader.material(id)
	f.State.FailWrites(nil)
	if !f.describe(id).Fresh {
		t.Error("a new key is not fresh")
	}
	reader.material(id)
	writes, calls := f.State.Applied(), f.hsm.calls
	reader.material(id)
	if f.describe(id).Fresh || f.State.Applied() != writes || f.hsm.calls != calls {
		t.Errorf("a second Get made %d writes and %d HSM calls", f.State.Applied()-writes, f.hsm.calls-calls)
	}
}

func TestDestroyUnderDualControl(t *testing.T) {
	f := newFixture(t)
	id := f.key()
	f.settings(entity.Settings{Approvals: []entity.ApprovalRule{{Act: entity.ActionDestroyKey, Approvers: 1}}})
	if err := f.destroy(id); fault.Of(err) != fault.Forbidden || !strings.Contains(err.Error(), "kmip object destroy") {
		t.Errorf("got %v, want Forbidden with a hint at 'kmip object destroy'", err)
	}
	f.material(id)
}
