package clustertest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// CheckVersions returns an error if the key rotations and version reads are not linearizable. Each key starts at
// version 1, and each rotation that took effect created exactly one new version. Because every version has a single
// creator, the order of operations is fixed except for unknown outcomes, so the check is exact and its run time is
// proportional to the length of the history.
func CheckVersions(ops []Operation) error {
	keys := byObject(ops, func(o Operation) bool { return (o.Kind == Rotate || o.Kind == ReadVersion) && o.Outcome != Refused })
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if err := checkVersions(keys[key]); err != nil {
			return fmt.Errorf("key %s: %w", key, err)
		}
	}
	return nil
}

func checkVersions(ops []Operation) error {
	made, read := map[uint64]Operation{}, map[uint64][]Operation{}
	var unknown []Operation
	last := uint64(1)
	for _, op := range ops {
		switch {
		case op.Kind == Rotate && op.Outcome == Unknown:
			unknown = append(unknown, op)
			continue
		case op.Outcome == Unknown:
			continue
		case op.Kind == ReadVersion:
			read[op.Value] = append(read[op.Value], op)
		default:
			if other, twice := made[op.Value]; twice {
				return fmt.Errorf("two rotations made version %d: %v; %v", op.Value, other, op)
			}
			made[op.Value] = op
		}
		if op.Value == 0 || op.Kind == Rotate && op.Value == 1 {
			return fmt.Errorf("a version that cannot be: %v", op)
		}
		last = max(last, op.Value)
	}
	// A version that no rotation returned was created by a rotation with an unknown outcome. Such rotations have no
	// return time, so it is safe to pick the one that started first.
	slices.SortFunc(unknown, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
	now := int64(0) // earliest time by which all preceding operations can have happened
	var latest Operation
	for v := uint64(1); v <= last; v++ {
		maker, got := made[v]
		if v > 1 && !got {
			if len(unknown) == 0 {
				return fmt.Errorf("nobody made version %d of %d: a rotation took effect twice", v, last)
			}
			maker, unknown = unknown[0], unknown[1:]
		}
		if v > 1 {
			if maker.returned() < now {
				return fmt.Errorf("version %d was made too early: %v; after it was already newer than: %v", v, maker, latest)
			}
			if maker.Call > now {
				now, latest = maker.Call, maker
			}
		}
		from := now
		for _, r := range read[v] {
			if r.Return < from {
				return fmt.Errorf("version %d was read before it was made: %v; but: %v", v, r, latest)
			}
			if r.Call > now {
				now, latest = r.Call, r
			}
		}
	}
	return nil
}

// counter is the state of VersionModel.
type counter struct {
	version uint64
	pending uint64 // increments with an unknown outcome that have not taken effect
}

// reach lets pending increments take effect until the counter has the given version, if that is possible.
func (c counter) reach(version uint64) (bool, counter) {
	if version < c.version || version > c.version+c.pending {
		return false, c
	}
	return true, counter{version: version, pending: c.version + c.pending - version}
}

// VersionModel is the porcupine model of the versions of a key or secret: a counter with increment-and-get. Data
// encrypted under a version decrypts on every node once the version exists, and not before.
var VersionModel = porcupine.Model{
	Init: func() any { return counter{version: 1} },
	Step: func(state, input, _ any) (bool, any) {
		c, op := state.(counter), input.(Operation)
		switch {
		case op.Outcome == Unknown:
			c.pending++
			return true, c
		case op.Kind == Rotate || op.Kind == WriteSecret:
			legal, next := c.reach(op.Value - 1)
			next.version++
			return legal, next
		case op.Kind == Open && op.Outcome == OK:
			return c.reach(max(c.version, op.Value))
		case op.Kind == Open:
			return op.Value > c.version, c
		default:
			return c.reach(op.Value)
		}
	},
}

// CheckVersionModel uses VersionModel to check the same property as CheckVersions, and also that ciphertexts decrypt.
func CheckVersionModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return checkInPieces(VersionModel, entries(ops, Rotate, ReadVersion, Open), timeout)
}

// CheckSecretModel checks that the writes and reads of secrets are linearizable.
func CheckSecretModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return checkInPieces(VersionModel, entries(ops, WriteSecret, ReadSecret), timeout)
}

// GrantModel is the porcupine model of grants in the replicated state: a register written by Grant and Revoke. Its
// state counts the changes with an unknown outcome that have not taken effect. FenceModel covers how nodes enforce a
// grant.
var GrantModel = porcupine.Model{
	Init: func() any { return grantState{given: true} },
	Step: func(state, input, _ any) (bool, any) {
		s, op := state.(grantState), input.(Operation)
		readGiven := op.Value == 1
		switch {
		case op.Outcome == Unknown && op.Kind == Grant:
			s.grants++
		case op.Outcome == Unknown:
			s.revokes++
		case op.Kind != ReadGrant:
			s.given = op.Kind == Grant
		case readGiven && !s.given:
			s.given = true
			s.grants--
		case !readGiven && s.given:
			s.given = false
			s.revokes--
		}
		return s.grants >= 0 && s.revokes >= 0, s
	},
}

// CheckGrantModel checks that grant changes and strict reads are linearizable.
func CheckGrantModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return checkInPieces(GrantModel, entries(ops, Grant, Revoke, ReadGrant), timeout)
}

// entries returns the operations of the given kinds. It skips refused operations and failed reads, which carry no
// information, but keeps denied decryptions.
func entries(ops []Operation, of ...Kind) []porcupine.Operation {
	var history []porcupine.Operation
	for _, op := range ops {
		read := op.Kind == ReadGrant || op.Kind == ReadVersion || op.Kind == ReadSecret || op.Kind == Open
		told := op.Outcome == OK || op.Outcome == Unknown && !read || op.Kind == Open && op.denied()
		if told && slices.Contains(of, op.Kind) {
			history = append(history, entry(op, op))
		}
	}
	return history
}
