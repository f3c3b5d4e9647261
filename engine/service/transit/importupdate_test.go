package transit_test

import (
	"errors"
	"reflect"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

// migration imports the key "t-key".
type migration struct {
	testbed.ImportFixture
	keyType entity.TransitType
}

func newMigration(t *testing.T, keyType entity.TransitType) migration {
	w := newImportFixture(t)
	w.App = w.NewTransitManager("manager", "t-")
	return migration{w, keyType}
}

// update returns an update with the versions first to last, in which both minimum versions have the given value.
func (m migration) update(first, last, minimum uint32) *transit.Import {
	in := m.Request("t-key", m.keyType, first, last)
	in.Migration = usecase.Migration{Source: entity.ImportSource{Mount: "vault/transit", Name: "key"}, Update: true}
	in.Minimum = minimum
	in.MinEncryption = minimum
	return in
}

// leaves runs an import as a dry run and twice for real, and checks the key's minimum versions.
func (m migration) leaves(in *transit.Import, decryption, encryption uint32, conflict error) {
	m.T.Helper()
	run := func(dryRun bool) transit.ImportResult {
		in.DryRun = dryRun
		res, err := m.Engine.Transit.ImportKey(m.T.Context(), m.Owner(), in)
		m.Check(err)
		return res
	}

	predicted := run(true)
	res := run(false)
	asPredicted := reflect.DeepEqual(predicted, res) //nolint:govet // the conflicts must match in every field
	if !asPredicted || !errors.Is(res.MetadataConflict, conflict) {
		m.T.Errorf("got %+v, want the dry run's %+v and the conflict %v", res, predicted, conflict)
	}
	if run(false).Changed {
		m.T.Error("the repetition changed the key")
	}

	key, err := m.Engine.Transit.ReadKey(m.T.Context(), m.Call(), in.Name)
	m.Check(err)
	stored := [3]uint32{key.Minimum(), key.MinEncryption(), key.Latest()}
	reported := [3]uint32{res.Minimum, res.MinEncryption, res.Latest}
	if want := [3]uint32{decryption, encryption, key.Latest()}; stored != want || reported != want {
		m.T.Errorf("stored %v and reported %v, want %v", stored, reported, want)
	}
}

func TestKeyFollowsItsSource(t *testing.T) {
	t.Parallel()
	for _, keyType := range []entity.TransitType{entity.TransitAES256, entity.TransitEd25519} {
		m := newMigration(t, keyType)
		m.leaves(m.update(1, 1, 2), 1, 2, nil) // the first copy takes two requests
		m.leaves(m.update(1, 2, 2), 2, 2, nil)

		in := m.update(2, 3, 3)
		in.Update = false
		m.leaves(in, 2, 2, usecase.CauseNeedsUpdate)
		m.leaves(m.update(3, 3, 3), 2, 3, nil)
		m.leaves(m.update(3, 3, 4), 2, 3, nil)
		m.leaves(m.update(3, 4, 4), 2, 4, nil)

		m.Check(testbed.Second(m.ConfigureTransitKey("t-key", transit.KeyConfig{MinEncryptionVersion: new(uint32(2))})))
		m.leaves(m.update(4, 4, 4), 2, 2, usecase.CauseChangedHere)
	}
}

func TestKeyUpdateNeedsTheRecordedSource(t *testing.T) {
	t.Parallel()
	m := newMigration(t, entity.TransitAES256)
	m.Imports(m.Request("t-key", m.keyType, 1, 1), "{true [1] [] [] 1}")

	in := m.update(1, 1, 1)
	m.leaves(in, 1, 0, usecase.CauseNoSource)
	in.Adopt = true
	m.leaves(in, 1, 1, nil)

	in.Versions[0].WrappedKey = m.Wrap(testbed.ImportedBytes(9, 32))
	m.Rejects(in, fault.Conflict, "different key material")

	in = m.update(1, 2, 1)
	in.Source.Mount = "other"
	m.Rejects(in, fault.Conflict, "follows only key at vault/transit")

	m.Rotate("t-key")
	m.leaves(m.update(1, 1, 0), 1, 1, usecase.CauseChangedHere)
}

func TestImportCheckWithoutVersions(t *testing.T) {
	t.Parallel()
	m := newMigration(t, entity.TransitAES256)
	in := &transit.Import{Name: "t-key", Type: m.keyType}
	run := func() error { return testbed.Second(m.Engine.Transit.ImportKey(t.Context(), m.Owner(), in)) }
	testbed.WantError(t, run(), fault.Malformed, "1 to 50 items")

	in.DryRun = true
	m.Check(run())

	m.CreateTransitKey(transit.KeySpec{Name: "t-key"})
	testbed.WantError(t, run(), fault.Conflict, "generated on the appliance")
}
