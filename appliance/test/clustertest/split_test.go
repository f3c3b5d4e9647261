package clustertest

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Porcupine needs quadratic time and memory for a long history, and exponential time for operations that never return.
// checkInPieces avoids both without changing the verdict:
//
//   - Objects are independent, so each has its own history.
//   - An operation with an unknown outcome is only announced, at the instant of its call. The model's state counts it,
//     and lets it take effect when a later operation needs it.
//   - Where no operation is in flight, everything before precedes everything after. The history is cut there, and
//     each piece starts in a state in which the previous one can end.

// entry returns op as an input of a model.
func entry(op Operation, input any) porcupine.Operation {
	if op.Outcome == Unknown {
		return announcement(op, input)
	}
	return porcupine.Operation{ClientId: op.Client, Input: input, Call: op.Call, Return: op.Return, Metadata: op.Object}
}

// announcement is like entry, but takes place at the instant of the call.
func announcement(op Operation, input any) porcupine.Operation {
	return porcupine.Operation{ClientId: op.Client, Input: input, Call: op.Call, Return: op.Call, Metadata: op.Object}
}

// checkInPieces returns Ok, Illegal, or Unknown if a piece took longer than timeout. The model's states must be
// comparable.
func checkInPieces(model porcupine.Model, history []porcupine.Operation, timeout time.Duration) porcupine.CheckResult {
	objects := map[string][]porcupine.Operation{}
	for _, op := range history {
		name := op.Metadata.(string)
		objects[name] = append(objects[name], op)
	}

	var verdicts []porcupine.CheckResult
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		verdicts = append(verdicts, checkPieces(model, cut(objects[name]), timeout))
	}
	return worstVerdict(verdicts...)
}

// worstVerdict is Ok only if all verdicts are.
func worstVerdict(verdicts ...porcupine.CheckResult) porcupine.CheckResult {
	if slices.Contains(verdicts, porcupine.Illegal) {
		return porcupine.Illegal
	}
	for _, verdict := range verdicts {
		if verdict != porcupine.Ok {
			return porcupine.Unknown
		}
	}
	return porcupine.Ok
}

// cut sorts a history, and splits it wherever no operation is in flight. Operations that share an instant are
// concurrent.
func cut(history []porcupine.Operation) [][]porcupine.Operation {
	slices.SortFunc(history, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })

	var pieces [][]porcupine.Operation
	var busyUntil int64
	for i, op := range history {
		if i == 0 || op.Call > busyUntil {
			pieces = append(pieces, nil)
			busyUntil = op.Return
		}

		last := len(pieces) - 1
		pieces[last] = append(pieces[last], op)
		busyUntil = max(busyUntil, op.Return)
	}
	return pieces
}

// checkPieces linearizes one piece after the other. A piece may be able to end in several states, so if the next one
// is illegal, the search goes back for a state that it has not tried.
func checkPieces(model porcupine.Model, pieces [][]porcupine.Operation, timeout time.Duration) porcupine.CheckResult {
	// tried holds the states at each cut. The last one is the current choice.
	tried := make([][]any, len(pieces)+1)
	tried[0] = []any{model.Init()}

	for i := 0; i < len(pieces); {
		start := tried[i][len(tried[i])-1]
		end, verdict := checkPiece(model, pieces[i], start, tried[i+1], timeout)

		switch {
		case verdict == porcupine.Ok:
			i++
			tried[i] = append(tried[i], end)
		case verdict == porcupine.Illegal && i > 0:
			i--
		default:
			return verdict
		}
	}
	return porcupine.Ok
}

// endOfPiece is the input of an operation that follows all others, and observes the final state.
type endOfPiece struct{}

// checkPiece looks for a linearization that leads from start to a state that is not excluded, and returns that state.
func checkPiece(
	model porcupine.Model, piece []porcupine.Operation, start any, excluded []any, timeout time.Duration,
) (any, porcupine.CheckResult) {
	var end any
	bounded := porcupine.Model{
		Init: func() any { return start },
		Step: func(state, input, output any) (bool, any) {
			if _, last := input.(endOfPiece); !last {
				return model.Step(state, input, output)
			}
			end = state
			return !slices.Contains(excluded, state), state
		},
	}

	closed := append(slices.Clip(piece), porcupine.Operation{Input: endOfPiece{}, Call: never, Return: never})
	if verdict := porcupine.CheckOperationsTimeout(bounded, closed, timeout); verdict != porcupine.Ok {
		return nil, verdict
	}
	return end, porcupine.Ok
}
