package kmipobjects_test

import (
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/kmipobjects"
)

// rekeyDuring rekeys a key, and calls concurrent once between reading the key and committing.
func (f *fixture) rekeyDuring(id string, concurrent func()) (string, error) {
	return f.Engine.KMIP.RekeyObject(f.t.Context(), f.call(), id, kmipobjects.Rekey{Edit: func(*entity.KMIPObject) error {
		concurrent()
		concurrent = func() {}
		return nil
	}})
}

func TestRekeyAfterAConcurrentWrite(t *testing.T) {
	f := newFixture(t)
	other := f.otherNode(func(c *engine.Config) { c.Store = f.State })
	old := f.key(named("disk"))
	id, err := f.rekeyDuring(old, func() { f.Check(other.update(old, markSensitive)) })
	f.Check(err)
	f.fails(errorOf(f.get(id)), kmipobjects.ErrSensitive)
	if r := f.describe(id); len(r.Names) != 1 {
		t.Errorf("the replacement has the names %v", r.Names)
	}

	_, err = f.rekeyDuring(id, func() { f.Check(errorOf(other.rekeyDuring(id, func() {}))) })
	f.fails(err, kmipobjects.ErrState)
	if all, err := f.locate(kmipobjects.Query{}); len(all) != 3 {
		t.Errorf("two successful rekeys left the keys %v, %v", all, err)
	}
}

func TestRekeyFollowsFIPSMode(t *testing.T) {
	f := newFixture(t)
	old, err := f.create(symmetric(entity.Object3DES, 168))
	f.Check(err)
	strict := f.otherNode(func(c *engine.Config) { c.FIPS = algs.Enabled })
	f.fails(errorOf(strict.rekeyDuring(old.ID, func() {})), fault.AlgorithmNotApproved)
}
