package state

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// changeState returns a command that moves a key version of ten-a to another state at time 500.
func changeState(key string, to keys.State) command.SetVersionState {
	return command.SetVersionState{Tenant: "ten-a", Key: key, State: to, At: 500, Reason: "told so"}
}

func destroy(key string, at int64) command.DestroyVersion {
	return command.DestroyVersion{Tenant: "ten-a", Key: key, At: at}
}

func cancelDestruction(key string) command.ScheduleDestruction {
	return command.ScheduleDestruction{Tenant: "ten-a", Key: key, At: 100, Cancel: true}
}

// noApprovals lets ten-a destroy keys without approval.
var noApprovals = statetest.Settings(2)

func TestLifecycleRefuses(t *testing.T) {
	old, active, object := statetest.OrchardKey(1, 1), statetest.OrchardKey(1, 2), statetest.OrchardKey(1, 3)
	long := strings.Repeat("r", entity.ReasonMax+1)
	schedule := func(f func(*command.ScheduleDestruction)) command.Command {
		return statetest.Changed(statetest.Destruction("ten-a", old), f)
	}
	state := func(f func(*command.SetVersionState)) command.Command {
		return statetest.Changed(changeState(active, keys.Suspended), f)
	}
	free := []command.Command{noApprovals}
	scheduled := []command.Command{noApprovals, statetest.Destruction("ten-a", old)}
	const none, notDue, asAsked = "key version does not exist", "not due to be destroyed", "already as asked"
	minimum := func(context, object string, n uint32) command.SetMinimumVersion {
		return command.SetMinimumVersion{Tenant: "ten-a", Context: context, KeyName: object, Minimum: n}
	}
	assertRejections(t, map[string]rejectionCase{
		"state: unknown version":  {changeState(statetest.OrchardKey(9, 9), keys.Suspended), fault.NotFound, none, nil},
		"state: of ten-b":         {changeState(statetest.OrchardKey(2, 2), keys.Suspended), fault.NotFound, none, nil},
		"state: no time":          {state(func(c *command.SetVersionState) { c.At = 0 }), fault.Malformed, "or the time missing", nil},
		"state: long reason":      {state(func(c *command.SetVersionState) { c.Reason = long }), fault.Malformed, "reason is too long", nil},
		"state: the same":         {changeState(active, keys.Active), fault.KeyState, "cannot become", nil},
		"state: destroyed":        {changeState(old, keys.Destroyed), fault.KeyState, "cannot become", nil},
		"resume: replaced":        {changeState(active, keys.Active), fault.KeyState, "another version protects", []command.Command{changeState(active, keys.Suspended), changeOrchard(withVersion)}},
		"resume: replaced object": {changeState(object, keys.Active), fault.KeyState, "another version protects", []command.Command{changeState(object, keys.Suspended), command.RotateKey{Version: statetest.NewNamedKeyVersion("ten-a", statetest.Orchard, statetest.Press, 2, statetest.OrchardKey(1, 9))}}},

		"schedule: unknown version": {schedule(func(c *command.ScheduleDestruction) { c.Key = statetest.OrchardKey(9, 9) }), fault.NotFound, none, free},
		"schedule: of ten-b":        {statetest.Destruction("ten-a", statetest.OrchardKey(2, 1)), fault.NotFound, none, free},
		"schedule: no time":         {schedule(func(c *command.ScheduleDestruction) { c.At = 0 }), fault.Malformed, "the time not valid", free},
		"schedule: negative wait":   {schedule(func(c *command.ScheduleDestruction) { c.Wait = -1 }), fault.Malformed, "the time not valid", free},
		"schedule: endless wait":    {schedule(func(c *command.ScheduleDestruction) { c.Wait = math.MaxInt64 - 99 }), fault.Malformed, "the time not valid", free},
		"schedule: long reason":     {schedule(func(c *command.ScheduleDestruction) { c.Reason = long }), fault.Malformed, "reason is too long", free},
		"schedule: twice":           {statetest.Destruction("ten-a", old), fault.Conflict, asAsked, scheduled},
		"schedule: active":          {statetest.Destruction("ten-a", active), fault.KeyState, "cannot be destroyed", free},
		"schedule: suspended":       {statetest.Destruction("ten-a", active), fault.KeyState, "cannot be destroyed", []command.Command{noApprovals, changeState(active, keys.Suspended)}},
		"schedule: destroyed":       {statetest.Destruction("ten-a", old), fault.KeyState, "cannot be destroyed", append(slices.Clone(scheduled), destroy(old, 1100))},
		"cancel: not scheduled":     {cancelDestruction(old), fault.Conflict, asAsked, nil},
		"cancel: twice":             {cancelDestruction(old), fault.Conflict, asAsked, append(slices.Clone(scheduled), cancelDestruction(old))},
		"cancel: destroyed":         {cancelDestruction(old), fault.Conflict, asAsked, append(slices.Clone(scheduled), destroy(old, 1100))},

		"destroy: unknown version": {destroy(statetest.OrchardKey(9, 9), 5000), fault.NotFound, none, nil},
		"destroy: of ten-b":        {destroy(statetest.OrchardKey(2, 1), 5000), fault.NotFound, none, nil},
		"destroy: not scheduled":   {destroy(old, 5000), fault.Conflict, notDue, free},
		"destroy: too early":       {destroy(old, 1099), fault.Conflict, notDue, scheduled},
		"destroy: cancelled":       {destroy(old, 5000), fault.Conflict, notDue, append(slices.Clone(scheduled), cancelDestruction(old))},
		"destroy: twice":           {destroy(old, 5000), fault.Conflict, notDue, append(slices.Clone(scheduled), destroy(old, 1100))},

		"minimum: no context":        {minimum("pear", "", 1), fault.NotFound, "context does not exist", nil},
		"minimum: none so high":      {minimum(statetest.Orchard, "", 3), fault.Conflict, "no such version", nil},
		"minimum: no key":            {minimum(statetest.Orchard, "none", 1), fault.NotFound, "key does not exist", nil},
		"minimum: key, none so high": {minimum(statetest.Orchard, statetest.Press, 2), fault.Conflict, "no such version", nil},
		"rotation: no key":           {command.SetKeyRotation{Tenant: "ten-a", Name: "none", Days: 1}, fault.NotFound, "key does not exist", nil},
		"key: closes its version": {statetest.Changed(statetest.NewKey("ten-a", statetest.Orchard, "other", statetest.OrchardKey(1, 9)), func(c *command.CreateKey) {
			c.NamedKey.MinimumVersion = 2
		}), fault.Malformed, "closes it", nil},
		"key: version due to end": {statetest.Changed(statetest.NewKey("ten-a", statetest.Orchard, "other", statetest.OrchardKey(1, 9)), func(c *command.CreateKey) {
			c.Version.DestroyAt = 1
		}), fault.Malformed, "not active and unused", nil},
	})
}

// allStates lists the states that a key version can have.
var allStates = []keys.State{keys.PreActivation, keys.Active, keys.Suspended, keys.Deactivated, keys.Compromised, keys.Destroyed}

// inState returns world with the given key version in state s.
func inState(t *testing.T, key string, s keys.State) *memdb.MemDB {
	t.Helper()
	db := world(t)
	mustApply(t, db, noApprovals)
	edit(db, func(txn *memdb.Txn) {
		v := first[keys.Version](txn, tableVersions, indexID, key)
		if s == keys.Destroyed {
			put(txn, tableVersions, v.Destroy(50))
			return
		}
		next := *v
		next.State, next.DeactivatedAt = s, 0
		put(txn, tableVersions, &next)
	})
	return db
}

// TestVersionStates checks every combination of state and command against NIST SP 800-57 part 1, section 7.2, for both
// context keys and named keys. Unlisted transitions must be rejected and change nothing.
func TestVersionStates(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const toActive, toSuspended, toDeactivated, toCompromised, schedule = "active", "suspended", "deactivated", "compromised", "schedule"
	allowed := map[keys.State][]string{
		keys.PreActivation: {toActive, toCompromised, schedule},
		keys.Active:        {toSuspended, toDeactivated, toCompromised},
		keys.Suspended:     {toActive, toDeactivated, toCompromised},
		keys.Deactivated:   {toCompromised, schedule},
		keys.Compromised:   {schedule},
		keys.Destroyed:     {},
	}
	for _, key := range []string{statetest.OrchardKey(1, 2), statetest.OrchardKey(1, 3)} {
		commands := map[string]command.Command{
			"unknown": changeState(key, keys.StateUnknown), "pre-activation": changeState(key, keys.PreActivation), toActive: changeState(key, keys.Active),
			toSuspended: changeState(key, keys.Suspended), toDeactivated: changeState(key, keys.Deactivated), toCompromised: changeState(key, keys.Compromised),
			"destroyed": changeState(key, keys.Destroyed), "no state": changeState(key, 7), schedule: statetest.Destruction("ten-a", key),
			"destroy": destroy(key, 5000),
		}
		for _, state := range allStates {
			for name, c := range commands {
				t.Run(fmt.Sprintf("%s/%s/%s", key, state, name), func(t *testing.T) {
					db := inState(t, key, state)
					before, digest := *tenantA(db).Version(key), NewView(db, 0).Digest()
					out := applyAll(t, db, c)[0]
					if !slices.Contains(allowed[state], name) {
						if out.Refused != fault.KeyState && (name != "destroy" || out.Refused != fault.Conflict) || NewView(db, 0).Digest() != digest {
							t.Fatalf("outcome: got %+v, want KeyState (or Conflict for destroy) and an unchanged state",
								out)
						}
						return
					}
					want := before
					switch name {
					case schedule:
						want.DestroyAt, want.Reason = 1100, "because"
					default:
						want.State, want.Reason = c.(command.SetVersionState).State, "told so"
						if want.State == keys.Deactivated {
							want.DeactivatedAt = 500
						}
					}
					if got := *tenantA(db).Version(key); out.Refused != 0 || !reflect.DeepEqual(got, want) {
						t.Fatalf("got %+v, key version %+v, want success and state %v with the expected fields",
							out, got, want.State)
					}
				})
			}
		}
	}
}

// TestScheduledVersions checks that a version scheduled for destruction can still be marked as compromised and cannot
// be destroyed early.
func TestScheduledVersions(t *testing.T) {
	db := world(t)
	old := statetest.OrchardKey(1, 1)
	get := func() *keys.Version { return tenantA(db).Version(old) }
	mustApply(t, db, noApprovals, statetest.Destruction("ten-a", old))
	if v := get(); v.DestroyAt != 1100 || v.Reason != "because" || v.Allows(keys.Process, true) || len(v.Salt) == 0 {
		t.Fatalf("key version: got %+v, want DestroyAt 1100, the given reason, processing denied and the salt kept", v)
	}
	mustApply(t, db, cancelDestruction(old))
	if v := get(); v.DestroyAt != 0 || !v.Allows(keys.Process, false) {
		t.Fatalf("key version: got %+v, want DestroyAt 0 and processing allowed", v)
	}
	mustApply(t, db, statetest.Destruction("ten-a", old), changeState(old, keys.Compromised))
	if v := get(); v.DestroyAt != 1100 || v.State != keys.Compromised {
		t.Fatalf("key version: got %+v, want Compromised with DestroyAt 1100", v)
	}
	mustApply(t, db, destroy(old, 1100))
	v := get()
	if v.State != keys.Destroyed || v.DestroyedAt != 1100 || v.DestroyAt != 0 || len(v.Salt) != 0 || v.Reason != "told so" || v.Validate() != nil {
		t.Fatalf("key version: got %+v, want a valid record destroyed at 1100, with its reason and no DestroyAt or salt", v)
	}
	if c := tenantA(db).Context(statetest.Orchard); c.ActiveKey != statetest.OrchardKey(1, 2) || c.Versions != 2 {
		t.Fatalf("context: got %+v, want 2 versions with the second active", c)
	}
}

// TestLongestWait checks the longest waiting period that does not overflow the destruction time.
func TestLongestWait(t *testing.T) {
	db := world(t)
	mustApply(t, db, noApprovals, statetest.Changed(statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), func(c *command.ScheduleDestruction) {
		c.Wait = math.MaxInt64 - 100
	}))
	if out := applyAll(t, db, destroy(statetest.OrchardKey(1, 1), math.MaxInt64-1))[0]; out.Refused != fault.Conflict {
		t.Fatalf("outcome: got %+v, want Conflict", out)
	}
	// With no waiting period, the destruction is due immediately.
	mustApply(t, db, cancelDestruction(statetest.OrchardKey(1, 1)), statetest.Changed(statetest.Destruction("ten-a", statetest.OrchardKey(1, 1)), func(c *command.ScheduleDestruction) { c.Wait = 0 }),
		destroy(statetest.OrchardKey(1, 1), 100))
}

// TestDestructionLooksAtTheState checks that an active or suspended version is not destroyed even if it is due. No
// command produces that state, but the check must not rely on that.
func TestDestructionLooksAtTheState(t *testing.T) {
	for _, s := range []keys.State{keys.Active, keys.Suspended} {
		db := inState(t, statetest.OrchardKey(1, 2), s)
		edit(db, func(txn *memdb.Txn) {
			v := *first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 2))
			v.DestroyAt = 10
			put(txn, tableVersions, &v)
		})
		if out := applyAll(t, db, destroy(statetest.OrchardKey(1, 2), 20))[0]; out.Refused != fault.Conflict {
			t.Fatalf("%s: got %+v, want Conflict", s, out)
		}
	}
}

// TestDestructionOfEachKind checks that destroying a salted, deterministic or stored key leaves no key material in any
// record.
func TestDestructionOfEachKind(t *testing.T) {
	deterministic := statetest.Changed(statetest.NewContext("ten-a", "pear", statetest.KeyID("pear", 9)), func(c *command.CreateContext) {
		c.Context.Derivation, c.Version.Salt = entity.Deterministic, nil
	})
	wrapped := statetest.NewKey("ten-a", statetest.Orchard, "wrapped", statetest.OrchardKey(1, 8))
	wrapped.NamedKey.Protection, wrapped.Version.Wrapped, wrapped.Version.Sealed = keys.HSM, wrapped.Version.Sealed, nil
	for name, key := range map[string]string{
		"salted": statetest.OrchardKey(1, 2), "deterministic": statetest.KeyID("pear", 9), "sealed": statetest.OrchardKey(1, 3), "wrapped": statetest.OrchardKey(1, 8),
	} {
		t.Run(name, func(t *testing.T) {
			db := world(t)
			mustApply(t, db, noApprovals, deterministic, wrapped)
			before := *tenantA(db).Version(key)
			mustApply(t, db, changeState(key, keys.Compromised), statetest.Destruction("ten-a", key), destroy(key, 1100))
			v := tenantA(db).Version(key)
			if v.State != keys.Destroyed || len(v.Salt)+len(v.Sealed)+len(v.Wrapped) != 0 || v.Validate() != nil || v.Number != before.Number {
				t.Fatalf("key version: got %+v, want a valid, destroyed version %d without key material", v, before.Number)
			}
			for _, secret := range [][]byte{before.Sealed, before.Wrapped} {
				if len(secret) == 0 {
					continue
				}
				// The key in ten-b has the same bytes in this test, so check only the records of ten-a.
				eachRecord(t, db, func(table string, r any, data []byte) {
					if strings.Contains(string(data), "ten-a") && table == tableVersions && strings.Contains(string(data), key) &&
						strings.Contains(string(data), string(secret)) {
						t.Errorf("%s: got %+v, want no material of the destroyed key", table, r)
					}
				})
			}
			// The context still exists and can be rotated.
			if name == "deterministic" {
				next := statetest.NewVersion("ten-a", "pear", 2, statetest.KeyID("pear", 10))
				next.Salt = nil
				mustApply(t, db, command.RotateContext{Version: next})
			}
		})
	}
}

func TestMinimumVersionAndRotation(t *testing.T) {
	db := world(t)
	before := *tenantA(db).Context(statetest.Orchard)
	mustApply(t, db, command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard, Minimum: 2})
	want := before
	want.MinimumVersion = 2
	if got := *tenantA(db).Context(statetest.Orchard); !reflect.DeepEqual(got, want) {
		t.Fatalf("context: got %+v, want %+v", got, want)
	}
	object := *tenantA(db).NamedKey(statetest.Press)
	mustApply(t, db, command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard, KeyName: statetest.Press, Minimum: 1},
		command.SetMinimumVersion{Tenant: "ten-a", Context: statetest.Orchard}, command.SetKeyRotation{Tenant: "ten-a", Name: statetest.Press, Days: 30})
	object.MinimumVersion, object.RotationDays = 1, 30
	if got := *tenantA(db).NamedKey(statetest.Press); !reflect.DeepEqual(got, object) {
		t.Fatalf("named key: got %+v, want %+v", got, object)
	}
	if got := tenantA(db).Context(statetest.Orchard).MinimumVersion; got != 0 {
		t.Fatalf("the minimum of the context is %d", got)
	}
	if b := NewView(db, 0).Tenant("ten-b"); b.Context(statetest.Orchard).MinimumVersion != 0 || b.NamedKey(statetest.Press).RotationDays != 0 {
		t.Fatal("another tenant's key changed")
	}
}

// TestUsageMerges checks that usage reports from nodes are summed, and that reports for unknown keys or another
// tenant's keys are ignored.
func TestUsageMerges(t *testing.T) {
	db := world(t)
	mustApply(t, db, command.MergeUsage{Usage: []keys.Usage{
		{Key: statetest.OrchardKey(1, 1), Tenant: "ten-a", Protected: 1, Processed: 2, LastProtect: 20, LastProcess: 50},
		{Key: statetest.OrchardKey(9, 9), Tenant: "ten-a", Protected: 1},
		{Key: statetest.OrchardKey(2, 1), Tenant: "ten-a", Protected: 1},
		{Key: statetest.OrchardKey(1, 2), Tenant: "ten-a", Processed: 3, LastProcess: 60},
		{Key: statetest.OrchardKey(1, 2), Tenant: "ten-a", Processed: 4, LastProcess: 55},
	}})
	v := NewView(db, 0)
	a, b := v.Tenant("ten-a"), v.Tenant("ten-b")
	if got := *a.Usage(statetest.OrchardKey(1, 1)); got != (keys.Usage{Key: statetest.OrchardKey(1, 1), Tenant: "ten-a", Protected: 8, Processed: 2, LastProtect: 30, LastProcess: 50}) {
		t.Errorf("usage: got %+v, want 8 protected (last at 30) and 2 processed (last at 50)", got)
	}
	if got := *a.Usage(statetest.OrchardKey(1, 2)); got != (keys.Usage{Key: statetest.OrchardKey(1, 2), Tenant: "ten-a", Processed: 7, LastProcess: 60}) {
		t.Errorf("usage: got %+v, want none protected and 7 processed (last at 60)", got)
	}
	if a.Usage(statetest.OrchardKey(9, 9)) != nil || b.Usage(statetest.OrchardKey(2, 1)).Protected != 7 {
		t.Error("usage of a version that is not there, or of another tenant's")
	}
}

// TestLeaseOfAScheduledVersion checks that no usage is leased for a version that is scheduled for destruction.
func TestLeaseOfAScheduledVersion(t *testing.T) {
	db := world(t)
	edit(db, func(txn *memdb.Txn) {
		v := *first[keys.Version](txn, tableVersions, indexID, statetest.OrchardKey(1, 2))
		v.DestroyAt = 1
		put(txn, tableVersions, &v)
	})
	if out := applyAll(t, db, command.LeaseUsage{Key: statetest.OrchardKey(1, 2), Count: 5})[0]; out != (command.Outcome{}) {
		t.Fatalf("usage lease: got %+v, want an empty outcome", out)
	}
}
