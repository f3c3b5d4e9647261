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

// VersionModel is the porcupine model of key versions: a counter with increment-and-get. Data encrypted under a version
// decrypts on every node once the version exists, and not before.
var VersionModel = porcupine.Model{
	Partition: partition,
	Init:      func() any { return uint64(1) },
	Step: func(state, input, output any) (bool, any) {
		version, op := state.(uint64), output.(Operation)
		switch input.(Kind) {
		case Rotate:
			version++
		case Open:
			return (op.Value <= version) == (op.Outcome == OK), version
		default:
		}
		return op.Outcome == Unknown || op.Value == version, version
	},
	DescribeOperation: func(_, output any) string { return output.(Operation).String() },
}

// CheckVersionModel uses VersionModel to check the same property as CheckVersions, and also that ciphertexts decrypt.
// It returns Ok, Illegal, or Unknown on timeout, which happens if many outcomes are unknown.
func CheckVersionModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return check(VersionModel, ops, timeout, Rotate, ReadVersion, Open)
}

// GrantModel is the porcupine model of grants in the replicated state: a register written by Grant and Revoke.
// FenceModel covers how nodes enforce a grant.
var GrantModel = porcupine.Model{
	Partition: partition,
	Init:      func() any { return true },
	Step: func(state, input, output any) (bool, any) {
		switch op := output.(Operation); input.(Kind) {
		case Grant:
			return true, true
		case Revoke:
			return true, false
		default:
			return (op.Value == 1) == state.(bool), state
		}
	},
	DescribeOperation: func(_, output any) string { return output.(Operation).String() },
}

// CheckGrantModel checks that grant changes and strict reads are linearizable.
func CheckGrantModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return check(GrantModel, ops, timeout, Grant, Revoke, ReadGrant)
}

// check runs porcupine on the operations of the given kinds. It skips refused operations and failed reads, which carry
// no information, but keeps failed decryptions.
func check(model porcupine.Model, ops []Operation, timeout time.Duration, of ...Kind) porcupine.CheckResult {
	var history []porcupine.Operation
	for _, op := range ops {
		read := op.Kind == ReadGrant || op.Kind == ReadVersion || op.Kind == Open
		told := op.Outcome == OK || op.Outcome == Unknown && !read || op.Kind == Open && op.denied()
		if !slices.Contains(of, op.Kind) || !told {
			continue
		}
		history = append(history, porcupine.Operation{
			ClientId: op.Client, Input: op.Kind, Output: op, Call: op.Call, Return: op.returned(), Metadata: op.Object,
		})
	}
	return porcupine.CheckOperationsTimeout(model, history, timeout)
}
