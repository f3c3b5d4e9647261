package clustertest

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"pgregory.net/rapid"
)

func TestCheckAcrossCuts(t *testing.T) {
	tests := map[string]struct {
		history string
		pieces  int
		want    porcupine.CheckResult
	}{
		"the state crosses a cut":  {"revoke 1-2, read_right 3-4=0", 2, porcupine.Ok},
		"stale read across a cut":  {"revoke 1-2, read_right 3-4=1", 2, porcupine.Illegal},
		"no cut at a shared time":  {"revoke 1-2, read_right 2-4=1", 1, porcupine.Ok},
		"no cut in a long call":    {"revoke 1-9, read_right 2-3=1, read_right 5-6=0", 1, porcupine.Ok},
		"one of two end states":    {"revoke 1-4, re-grant 2-3, read_right 5-6=1", 2, porcupine.Ok},
		"the other end state":      {"revoke 1-4, re-grant 2-3, read_right 5-6=0", 2, porcupine.Ok},
		"but not both end states":  {"revoke 1-4, re-grant 2-3, read_right 5-6=0, read_right 7-8=1", 3, porcupine.Illegal},
		"unknown, many cuts later": {"revoke 1-2?, read_right 3-4=1, re-grant 5-6, read_right 7-8=0", 4, porcupine.Ok},
		"unknown, but only once":   {"revoke 1-2?, read_right 3-4=0, re-grant 5-6, read_right 7-8=0", 4, porcupine.Illegal},
		"unknown, but not before":  {"read_right 1-2=0, revoke 3-4?", 2, porcupine.Illegal},
		"unknown, saved for later": {
			"revoke 1-1?, read_right 2-6=0, revoke 3-5, re-grant 7-8, read_right 9-10=0", 4, porcupine.Ok,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			ops := parseHistory(t, tt.history)
			if got := len(cut(entries(ops, Grant, Revoke, ReadGrant))); got != tt.pieces {
				t.Errorf("got %d pieces, want %d", got, tt.pieces)
			}
			if got := CheckGrantModel(ops, checkTimeout); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

// TestPiecesAgainstWholeHistory compares the verdict with that of a plain register, for which porcupine gets the whole
// history and unknown outcomes never return.
func TestPiecesAgainstWholeHistory(t *testing.T) {
	register := porcupine.Model{
		Init: func() any { return true },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(Operation)
			if op.Kind == ReadGrant {
				return state == (op.Value == 1), state
			}
			return true, op.Kind == Grant
		},
	}

	rapid.Check(t, func(t *rapid.T) {
		var ops []Operation
		var whole []porcupine.Operation
		for range rapid.IntRange(1, 10).Draw(t, "n") {
			op := Operation{Object: "x", Outcome: OK, Call: rapid.Int64Range(0, 30).Draw(t, "call")}
			op.Return = op.Call + rapid.Int64Range(0, 6).Draw(t, "takes")
			op.Kind = rapid.SampledFrom([]Kind{Grant, Revoke, ReadGrant}).Draw(t, "kind")
			if op.Kind == ReadGrant {
				op.Value = rapid.Uint64Range(0, 1).Draw(t, "value")
			} else {
				op.Outcome = rapid.SampledFrom([]Outcome{OK, Unknown}).Draw(t, "outcome")
			}

			ops = append(ops, op)
			whole = append(whole, porcupine.Operation{Input: op, Call: op.Call, Return: op.returned()})
		}

		want := porcupine.CheckOperationsTimeout(register, whole, checkTimeout)
		if got := CheckGrantModel(ops, checkTimeout); got != want {
			t.Fatalf("got %s, want %s for %v", got, want, ops)
		}
	})
}

// TestLongHistoryIsDecided uses far more unknown outcomes than porcupine can order in one history.
func TestLongHistoryIsDecided(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	version := uint64(1)

	var ops []Operation
	for now := int64(100); len(ops) < 3000; now += 10 {
		op := Operation{Object: "x", Kind: ReadSecret, Outcome: OK, Call: now - rng.Int64N(12), Return: now + rng.Int64N(12)}
		switch rng.IntN(10) {
		case 0:
			op.Kind, op.Outcome = WriteSecret, Unknown
			version += rng.Uint64N(2)
		case 1, 2:
			op.Kind = WriteSecret
			version++
		}
		op.Value = version
		ops = append(ops, op)
	}
	if got := CheckSecretModel(ops, checkTimeout); got != porcupine.Ok {
		t.Errorf("got %s, want Ok", got)
	}

	end := ops[len(ops)-1].Return + 100
	stale := Operation{Object: "x", Kind: ReadSecret, Outcome: OK, Call: end, Return: end, Value: version - 5}
	if got := CheckSecretModel(append(ops, stale), checkTimeout); got != porcupine.Illegal {
		t.Errorf("with a stale read: got %s, want Illegal", got)
	}
}

func TestTimeoutIsUnknown(t *testing.T) {
	release := make(chan struct{})
	defer close(release)

	stuck := porcupine.Model{
		Init: func() any { return 0 },
		Step: func(state, _, _ any) (bool, any) {
			<-release
			return true, state
		},
	}
	history := slices.Repeat([]porcupine.Operation{{Metadata: "x"}}, 2)
	if got := checkInPieces(stuck, history, time.Millisecond); got != porcupine.Unknown {
		t.Errorf("got %s, want Unknown", got)
	}
}
