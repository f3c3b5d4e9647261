package transit_test

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/classify"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/transit"
	"cryptoserve/engine/usecase"
)

const (
	lookupKey   = "t-index"
	lookupsText = "serves lookups"
)

// lookupFixture has a transit key with a default schedule of 30 days.
type lookupFixture struct {
	*testbed.Fixture

	convergent bool
}

// forEachLookup runs a test with HMACs and with convergent ciphertexts, at a cluster protocol version.
func forEachLookup(t *testing.T, version uint32, test func(*testing.T, lookupFixture)) {
	t.Helper()
	for name, convergent := range map[string]bool{"hmac": false, "convergent": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newLookupFixture(t, version, convergent))
		})
	}
}

func newLookupFixture(t *testing.T, version uint32, convergent bool, options ...testbed.Option) lookupFixture {
	t.Helper()
	w := testbed.New(t, append(options, testbed.AtProtocol(version))...)
	w.App = w.NewTransitManager("manager", "t-")
	w.CreateTransitKey(transit.KeySpec{Name: lookupKey, Derived: convergent, Convergent: convergent})
	w.EditContext(lookupKey, func(c *entity.Context) {
		c.Layers = &classify.Defaults()[0].Layers
		c.RotationDays = 30
	})
	return lookupFixture{w, convergent}
}

func (w lookupFixture) compute(version uint32) (string, error) {
	if w.convergent {
		out, err := w.TransitEncrypt(transit.Request{Key: lookupKey, Data: []byte("a"), Context: []byte("c"), Version: version})
		return string(out.Data), err
	}

	out, err := w.Engine.Transit.HMAC(w.T.Context(), w.Call(), &transit.HMACRequest{Key: lookupKey, Version: version})
	return string(out.Data), err
}

func (w lookupFixture) lookUp() string {
	w.T.Helper()
	value, err := w.compute(0)
	w.Check(err)
	return value
}

func (w lookupFixture) want(active, lookups uint32) {
	w.T.Helper()
	detail, err := w.Engine.Contexts.Context(w.T.Context(), w.Owner(), lookupKey)
	w.Check(err)

	gotActive := detail.Version.Number
	gotLookups := cmp.Or(detail.LookupVersion, gotActive)
	if gotActive != active || gotLookups != lookups {
		w.T.Fatalf("version %d is active and %d serves lookups, want %d and %d", gotActive, gotLookups, active, lookups)
	}
}

func (w lookupFixture) pass(days time.Duration) {
	w.T.Helper()
	w.SkipAhead(days * testbed.Day)
	w.MustRunTasks()
}

func (w lookupFixture) rotate(c *usecase.Call) error {
	return testbed.Second(w.Engine.Contexts.RotateContext(w.T.Context(), c, lookupKey))
}

// keepFirstVersion lets the default schedule rotate the key, and returns the kept version's ID and its value.
func (w lookupFixture) keepFirstVersion() (id, value string) {
	w.T.Helper()
	id = w.ActiveKey(lookupKey)
	w.lookUp()
	w.pass(31)
	w.want(2, 1)
	return id, w.lookUp()
}

func TestDefaultScheduleKeepsLookups(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		stored := w.lookUp()
		w.Restart() // loses the counts that were not flushed

		for active := uint32(2); active < 5; active++ {
			w.pass(31)
			w.want(active, 1)
			if got := w.lookUp(); got != stored {
				t.Fatalf("got %s, want the stored %s", got, stored)
			}
		}

		if w.convergent {
			w.Check(testbed.Second(w.TransitDecrypt(transit.Request{Key: lookupKey, Data: []byte(stored), Context: []byte("c")})))
			batch := transit.BatchRequest{Key: lookupKey, Items: []transit.Item{{Data: []byte("a"), Context: []byte("c")}}}
			out, err := w.Engine.Transit.EncryptBatch(t.Context(), w.Call(), &batch)
			if err != nil || string(out.Items[0].Data) != stored {
				t.Errorf("a batch returns %+v, %v; want %s", out.Items, err, stored)
			}
			return
		}

		verified, err := w.Engine.Transit.VerifyHMAC(t.Context(), w.Call(), &transit.HMACRequest{Key: lookupKey}, []byte(stored))
		if err != nil || !verified.Valid {
			t.Errorf("verification returns %+v, %v; want it valid", verified, err)
		}
		if got := w.TransitSealed(transit.Request{Key: lookupKey}).Data; !strings.HasPrefix(string(got), "vault:v4:") {
			t.Errorf("encryption returns %s, want version 4", got)
		}
	})
}

func TestRequestsThatNameAVersionAreNoLookups(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(_ *testing.T, w lookupFixture) {
		w.Check(testbed.Second(w.compute(1)))
		w.Flush()
		w.Check(w.rotate(w.Owner()))

		w.Check(testbed.Second(w.compute(2)))
		w.Flush()
		w.pass(31)
		w.want(3, 3)
	})
}

func TestUsersScheduleAndClientsRotationMoveLookups(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		w.keepFirstVersion()
		w.Check(testbed.Second(w.Engine.Transit.RotateKey(t.Context(), w.Call(), lookupKey)))
		w.want(3, 3)

		w.lookUp()
		w.Check(testbed.Second(w.ConfigureTransitKey(lookupKey, transit.KeyConfig{RotationPeriod: new(90 * testbed.Day)})))
		w.pass(91)
		w.want(4, 4)
	})
}

func TestOnlyAChangedPeriodCountsAsAUsersSchedule(t *testing.T) {
	t.Parallel()
	w := newLookupFixture(t, 9, false)
	for _, step := range []struct {
		days      *uint16
		isDefault bool
	}{{new(uint16(30)), true}, {new(uint16(90)), false}, {new(uint16(90)), false}, {nil, true}} {
		before := w.Store.View().Tenant(w.Tenant).Context(lookupKey)
		change := contexts.ContextChange{Revision: before.Revision}
		change.Layers = before.Layers
		change.RotationDays = step.days

		after, err := w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), lookupKey, change)
		w.Check(err)
		if got := after.Record.HasDefaultSchedule(); got != step.isDefault {
			t.Errorf("%d days: the schedule is a default: %t, want %t", after.Record.RotationDays, got, step.isDefault)
		}
	}
}

func TestMessageLimitKeepsLookups(t *testing.T) {
	t.Parallel()
	for version, lookups := range map[uint32]uint32{8: 2, 9: 1} {
		w := newLookupFixture(t, version, false)
		w.lookUp()
		w.DrawBudget(w.ActiveKey(lookupKey), keys.RotateAt)
		w.TransitSealed(transit.Request{Key: lookupKey})
		w.want(2, lookups)
	}
}

func TestRequestedRotationOfLookupsNeedsForcing(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{8, 9} {
		forEachLookup(t, version, func(t *testing.T, w lookupFixture) {
			w.EditContext(lookupKey, func(c *entity.Context) { c.RotationDays = 0 })
			w.Check(w.rotate(w.Owner())) // never used

			w.lookUp()
			onOtherNode := testbed.Second(w.SecondEngine().Contexts.RotateContext(t.Context(), w.Owner(), lookupKey))
			testbed.WantError(t, onOtherNode, fault.Conflict, lookupsText)
			w.Check(w.rotate(testbed.Forced(w.Owner())))
			w.want(3, 3)

			w.lookUp()
			w.pass(29)
			testbed.WantError(t, w.rotate(w.Owner()), fault.Conflict, lookupsText)
			w.pass(2)
			w.Check(w.rotate(w.Owner()))
		})
	}
}

func TestFormatChangeAndNamedKeyRotationNeedForcing(t *testing.T) {
	t.Parallel()
	w := newLookupFixture(t, 9, false)
	w.keepFirstVersion()

	change := contexts.ContextChange{Revision: w.Store.View().Tenant(w.Tenant).Context(lookupKey).Revision}
	change.Format = 4
	testbed.WantError(t, testbed.Second(w.Engine.Contexts.ChangeContext(t.Context(), w.Owner(), lookupKey, change)), fault.Conflict, lookupsText)
	w.Check(testbed.Second(w.Engine.Contexts.ChangeContext(t.Context(), testbed.Forced(w.Owner()), lookupKey, change)))
	w.want(3, 3)

	name := w.NewKey(algs.HMACSHA256, keys.Host)
	app := w.NewApplication(w.Tenant, "indexer", w.Store.View().Tenant(w.Tenant).NamedKey(name).Context)
	w.Check(testbed.Second(w.Engine.KeyOps.MAC(t.Context(), w.ApplicationCall(app), &keyops.MACRequest{Key: name})))
	testbed.WantError(t, testbed.Second(w.Engine.NamedKeys.RotateKey(t.Context(), w.Owner(), name)), fault.Conflict, lookupsText)
	w.Check(testbed.Second(w.Engine.NamedKeys.RotateKey(t.Context(), testbed.Forced(w.Owner()), name)))
}

func TestStoppingLookupsNeedsForcing(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		kept, _ := w.keepFirstVersion()
		two := new(uint32(2))
		for _, err := range []error{
			testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), kept, "why", nil)),
			testbed.Second(w.ConfigureTransitKey(lookupKey, transit.KeyConfig{MinDecryptionVersion: two})),
			testbed.Second(w.ConfigureTransitKey(lookupKey, transit.KeyConfig{MinEncryptionVersion: two})),
			testbed.Second(w.Engine.KeyVersions.SetContextMinimum(t.Context(), w.Owner(), lookupKey, 2)),
		} {
			testbed.WantError(t, err, fault.Conflict, lookupsText)
		}

		w.Check(testbed.Second(w.Engine.KeyVersions.SetContextMinimum(t.Context(), testbed.Forced(w.Owner()), lookupKey, 2)))
	})
}

func TestErasingAKeyThatServedLookupsNeedsNoForcing(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		w.lookUp()
		active := w.ActiveKey(lookupKey)

		w.Check(testbed.Second(w.Engine.KeyVersions.SetContextMinimum(t.Context(), w.Owner(), lookupKey, 1)))
		w.Check(w.VersionOperations(w.Owner)["deactivate"](active))
		w.Check(testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), active, "erasure", nil)))

		// A rotation would give the lookups other values.
		testbed.WantError(t, w.rotate(w.Owner()), fault.Conflict, lookupsText)
	})
}

func TestLookupsFailWhileTheirVersionIsOutOfService(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		kept, stored := w.keepFirstVersion()
		operations := w.VersionOperations(w.Owner)

		w.Check(operations["suspend"](kept))
		testbed.WantError(t, testbed.Second(w.compute(0)), fault.KeyState, lookupsText)
		w.Check(operations["resume"](kept))
		if got := w.lookUp(); got != stored {
			t.Errorf("got %s after the suspension, want %s", got, stored)
		}

		w.Check(operations["compromise"](kept))
		w.pass(31)
		w.want(3, 1)
		testbed.WantError(t, testbed.Second(w.compute(0)), fault.KeyState, lookupsText)
	})
}

func TestGuardKnowsThatLookupsAlreadyFail(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		w.lookUp()
		active := w.ActiveKey(lookupKey)
		w.Check(w.VersionOperations(w.Owner)["compromise"](active))

		testbed.WantError(t, w.rotate(w.Owner()), fault.Conflict, "they already fail, because the version is compromised")
		w.Check(testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), active, "exposed", nil)))
	})
}

func TestDefaultScheduleAwaitsVersion9(t *testing.T) {
	t.Parallel()
	forEachLookup(t, 8, func(t *testing.T, w lookupFixture) {
		w.lookUp()
		for _, days := range []time.Duration{31, 0} {
			w.pass(days)
			w.want(1, 1)
			if got := w.Engine.Periodic.Backlog(); len(got) != 1 || got[0].Waiting != 1 || !strings.Contains(got[0].Reason, "lookups") {
				t.Fatalf("got the backlog %+v, want one rotation that waits for its lookups", got)
			}
		}

		w.lookUp()
		w.Flush()
		w.AddSelf("node_1", 9)
		w.Propose(command.FinalizeVersion{Version: 9})
		w.Restart()
		w.Check(testbed.Second(w.compute(1)))
		w.Flush() // must not hide the lookups from before the finalization
		testbed.WantError(t, w.rotate(w.Owner()), fault.Conflict, lookupsText)

		w.pass(0)
		w.want(2, 1)
		w.WantBacklog(false)
	})
}

func TestRestoreChangesNoLookup(t *testing.T) {
	t.Parallel()
	lostRotation := func(w lookupFixture, keep bool) command.Command {
		v, err := w.Engine.Contexts.NextVersion(w.T.Context(), w.Store.View().Tenant(w.Tenant).Context(lookupKey))
		w.Check(err)
		return command.RotateContext{Version: *v, KeepLookups: keep}
	}

	forEachLookup(t, 9, func(t *testing.T, w lookupFixture) {
		early := w.ForkedBackup()
		_, stored := w.keepFirstVersion()
		w.RestoreState(early)
		w.want(2, 1)

		minimum := command.SetMinimumVersion{Tenant: w.Tenant, Context: lookupKey, Minimum: 3}
		moved := w.ForkedBackup(lostRotation(w, false), minimum)
		w.RestoreState(moved)
		w.want(2, 1)
		if got := w.lookUp(); got != stored {
			t.Errorf("got %s after the restore, want %s", got, stored)
		}

		w.RestoreState(moved, entity.AllKeys)
		w.want(3, 3)
	})

	forEachLookup(t, 9, func(_ *testing.T, w lookupFixture) {
		w.lookUp()
		w.RestoreState(w.ForkedBackup(lostRotation(w, true)), entity.AllKeys)
		w.want(2, 1)
	})
}
