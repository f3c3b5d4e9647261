package clustertest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// StaleUse is a successful use of a grant that started after a revocation had returned and finished before any re-grant
// had started.
type StaleUse struct {
	Use, Revoke Operation
}

func (s StaleUse) String() string {
	return fmt.Sprintf("%v; it began %v after the return of: %v", s.Use, time.Duration(s.Use.Call-s.Revoke.Return), s.Revoke)
}

// CheckFence returns all stale uses in a history, ordered by call time. Every grant is initially active. The result
// agrees with FenceModel for histories of any length.
func CheckFence(ops []Operation) []StaleUse {
	var found []StaleUse
	for _, of := range byObject(ops, func(o Operation) bool {
		return o.Kind == Revoke || o.Kind == Grant || o.Kind.use() && o.Outcome == OK
	}) {
		var uses, revokes, grants []Operation
		for _, op := range of {
			switch {
			case op.Kind == Revoke && op.Outcome == OK:
				revokes = append(revokes, op)
			case op.Kind == Grant && op.Outcome != Refused:
				grants = append(grants, op)
			case op.Kind.use():
				uses = append(uses, op)
			}
		}
		found = append(found, staleUses(uses, revokes, grants)...)
	}
	slices.SortFunc(found, func(a, b StaleUse) int { return cmp.Compare(a.Use.Call, b.Use.Call) })
	return found
}

func staleUses(uses, revokes, grants []Operation) []StaleUse {
	var found []StaleUse
	// Track two values while scanning the uses: the latest-called revocation that returned before the use started, and
	// the latest return of the re-grants that started before the use finished.
	slices.SortFunc(uses, func(a, b Operation) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortFunc(revokes, func(a, b Operation) int { return cmp.Compare(a.Return, b.Return) })
	newest, next := -1, 0
	for _, use := range uses {
		for ; next < len(revokes) && revokes[next].Return < use.Call; next++ {
			if newest < 0 || revokes[next].Call > revokes[newest].Call {
				newest = next
			}
		}
		if newest < 0 {
			continue
		}
		revoke := revokes[newest]
		if !slices.ContainsFunc(grants, func(g Operation) bool { return g.Call <= use.Return && g.returned() >= revoke.Call }) {
			found = append(found, StaleUse{Use: use, Revoke: revoke})
		}
	}
	return found
}

// grantStep is a step of FenceModel. Each change to a grant is modeled as two steps: from its call on, it is
// "requested" and both the old and the new state are legal, and after "reported" only the new one is. A register would
// be too strict, because nodes may disagree while a revocation waits for its fence.
type grantStep struct {
	kind     Kind
	reported bool
	denied   bool // for a use: the node denied access
}

// grantState is the state of a grant, including changes that are requested but not yet reported.
type grantState struct {
	given           bool
	revokes, grants int
}

// FenceModel is the porcupine model of grants. An unavailable node does not violate the model. A node that denies an
// active grant with no revocation in progress does.
var FenceModel = porcupine.Model{
	Init: func() any { return grantState{given: true} },
	Step: func(state, input, _ any) (bool, any) {
		s, step := state.(grantState), input.(grantStep)
		switch {
		case step.denied:
			return !s.given || s.revokes > 0, s
		case step.kind.use():
			return s.given || s.grants > 0, s
		case step.kind == Revoke && !step.reported:
			s.revokes++
		case step.kind == Revoke:
			if s.revokes == 0 {
				return false, s
			}
			s.revokes--
			s.given = false
		case step.kind == Grant && !step.reported:
			s.grants++
		case step.kind == Grant:
			if s.grants == 0 {
				return false, s
			}
			s.grants--
			s.given = true
		}
		return true, s
	},
}

// CheckFenceModel checks the same property as CheckFence using FenceModel. It considers only successful uses, and
// returns Ok, Illegal, or Unknown on timeout.
func CheckFenceModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return checkInPieces(FenceModel, fenceOperations(ops, false), timeout)
}

// CheckDenialModel uses FenceModel to check that no node denies an active grant.
func CheckDenialModel(ops []Operation, timeout time.Duration) porcupine.CheckResult {
	return checkInPieces(FenceModel, fenceOperations(ops, true), timeout)
}

// fenceOperations returns the grant changes together with either the successful or the denied uses.
func fenceOperations(ops []Operation, denied bool) []porcupine.Operation {
	var history []porcupine.Operation
	add := func(op Operation, step grantStep) { history = append(history, entry(op, step)) }

	for _, op := range ops {
		switch {
		case op.Kind.use() && op.Outcome == OK && !denied:
			add(op, grantStep{kind: op.Kind})
		case op.Kind.use() && op.denied() && denied:
			add(op, grantStep{kind: op.Kind, denied: true})
		case op.Kind == Revoke && op.Outcome == Unknown && denied:
			// The grant may be revoked from this point on.
			add(op, grantStep{kind: op.Kind})
		case op.Kind == Grant && op.Outcome == Unknown:
			// The grant may be active from this point on, and may never be reported.
			add(op, grantStep{kind: op.Kind})
		case op.Kind == Grant && op.Outcome == OK, op.Kind == Revoke && op.Outcome == OK:
			history = append(history, announcement(op, grantStep{kind: op.Kind}))
			add(op, grantStep{kind: op.Kind, reported: true})
		}
		// A revocation with an unknown outcome forbids no use, because it may never take effect.
	}
	return history
}
