package witness

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/audit/treetest"
)

func newLog(t testing.TB, origin string) *checkpoint.Signer {
	t.Helper()
	_, memory, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	token, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := checkpoint.NewSigner(origin, memory, token)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func newCosigner(t testing.TB) *checkpoint.Cosigner {
	t.Helper()
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c, err := checkpoint.NewCosigner("witness.example/w1", key)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// open returns a witness of logs, and where its alarms are gathered.
func open(t testing.TB, dir string, cosigner *checkpoint.Cosigner, logs ...*checkpoint.Signer) (*Witness, *[]Alarm) {
	t.Helper()
	keys := map[string][]note.Verifier{}
	for _, log := range logs {
		for _, key := range log.Keys() {
			v, err := checkpoint.NewVerifier(key)
			if err != nil {
				t.Fatal(err)
			}
			keys[log.Origin()] = append(keys[log.Origin()], v)
		}
	}
	alarms := &[]Alarm{}
	w, err := Open(Config{
		Dir: dir, Cosigner: cosigner, Keys: func(origin string) []note.Verifier { return keys[origin] },
		Alarm: func(a Alarm) { *alarms = append(*alarms, a) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w, alarms
}

func sign(t testing.TB, log *checkpoint.Signer, tree tlog.Tree) []byte {
	t.Helper()
	signed, err := log.Sign(t.Context(), tree)
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

func feeder(t testing.TB, w *Witness) *Feeder {
	t.Helper()
	f, err := NewFeeder(w.Cosigner.Key(), w.HandleAddCheckpoint)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestWitnessFollowsALog(t *testing.T) {
	log, tree := newLog(t, "cryptoserve/bank/node-1"), &treetest.Tree{}
	dir, cosigner := t.TempDir(), newCosigner(t)
	policy, err := checkpoint.ParsePolicy([]byte("log " + log.Keys()[1] + "\nwitness w " + cosigner.Key() + "\nquorum w\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, sizes := range [][]int64{{0, 0, 1, 2, 2, 3}, {3, 8, 100}} { // the second after a restart
		w, alarms := open(t, dir, cosigner, log)
		f := feeder(t, w)
		for _, size := range sizes {
			signed := sign(t, log, tree.Grow(size))
			line, err := f.Feed(t.Context(), signed, tree)
			if err != nil {
				t.Fatalf("size %d: %v", size, err)
			}
			if c, err := policy.Check(append(signed, line...)); err != nil || c.N != size {
				t.Errorf("size %d: %+v, %v", size, c, err)
			}
			latest, err := w.Latest(log.Origin())
			if _, unsatisfied := policy.Check(latest); err != nil || unsatisfied != nil {
				t.Errorf("size %d is kept as %q, %v", size, latest, errors.Join(err, unsatisfied))
			}
		}
		if len(*alarms) > 0 {
			t.Errorf("alarms: %v", *alarms)
		}
		w.Close()
	}
}

// TestRejections has the answers that the protocol asks for.
func TestRejections(t *testing.T) {
	log, stranger := newLog(t, "cryptoserve/bank/node-1"), newLog(t, "cryptoserve/bank/node-2")
	impostor := newLog(t, log.Origin())
	var tree, other treetest.Tree
	w, _ := open(t, t.TempDir(), newCosigner(t), log)

	signed := func(size int64) []byte { return sign(t, log, tree.Grow(size)) }
	empty, three := signed(0), signed(3)
	if _, err := w.Add(t.Context(), (&request{signed: three}).marshal()); err != nil {
		t.Fatal(err)
	}
	seven := signed(7)
	proof, err := tlog.ProveTree(7, 3, &tree)
	if err != nil {
		t.Fatal(err)
	}
	other.Add([]byte("another first record"))
	forged := bytes.Replace(seven, []byte("\n7\n"), []byte("\n8\n"), 1)
	tests := []struct {
		name string
		body []byte
		want int
	}{
		{"nothing", nil, http.StatusBadRequest},
		{"only a checkpoint", seven, http.StatusBadRequest},
		{"no checkpoint", []byte("old 3\n\n"), http.StatusBadRequest},
		{"zeros before the size", append([]byte("old 03\n\n"), seven...), http.StatusBadRequest},
		{"a proof of text", append([]byte("old 3\nproof\n\n"), seven...), http.StatusBadRequest},
		{"a proof of 64 hashes", (&request{old: 3, proof: make(tlog.TreeProof, 64), signed: seven}).marshal(), http.StatusBadRequest},
		{"too long", make([]byte, MaxRequestBytes+1), http.StatusBadRequest},
		{"old size above the new", (&request{old: 8, signed: seven}).marshal(), http.StatusBadRequest},
		{"unknown log", (&request{signed: sign(t, stranger, tree.Head())}).marshal(), http.StatusNotFound},
		{"signed by a stranger", (&request{signed: sign(t, impostor, tree.Head())}).marshal(), http.StatusForbidden},
		{"changed after it was signed", (&request{old: 3, proof: proof, signed: forged}).marshal(), http.StatusForbidden},
		{"from an older size", (&request{old: 2, signed: seven}).marshal(), http.StatusConflict},
		{"older", (&request{signed: empty}).marshal(), http.StatusConflict},
		{"without a proof", (&request{old: 3, signed: seven}).marshal(), http.StatusUnprocessableEntity},
		{"with the proof of another", (&request{old: 3, proof: proof[1:], signed: seven}).marshal(), http.StatusUnprocessableEntity},
		{"another tree of the same size", (&request{old: 3, signed: sign(t, log, other.Grow(3))}).marshal(), http.StatusUnprocessableEntity},
		{"no records, and a root hash", (&request{signed: sign(t, log, tlog.Tree{Hash: tree.Head().Hash})}).marshal(), http.StatusUnprocessableEntity},
		{"a good one", (&request{old: 3, proof: proof, signed: seven}).marshal(), http.StatusOK},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			status, response, err := w.HandleAddCheckpoint(t.Context(), tt.body)
			if status != tt.want || err != nil {
				t.Errorf("%d %q, %v, want %d", status, response, err, tt.want)
			}
			if status == http.StatusConflict && string(response) != "3\n" {
				t.Errorf("the answer is %q, want the size 3", response)
			}
		})
	}
}

// show shows the witness a sequence of checkpoints. Each stands for a size; those with an ! are of a log that has another record at index 10.
// "later" is the time that a witness for everybody waits.
func show(t *testing.T, w *Witness, log *checkpoint.Signer, sequence string) {
	t.Helper()
	for shown := range strings.FieldsSeq(sequence) {
		if shown == "later" {
			time.Sleep(PublicGracePeriod)
			continue
		}
		var size int64
		var tree treetest.Tree
		number, forked := strings.CutSuffix(shown, "!")
		if _, err := fmt.Sscan(number, &size); err != nil {
			t.Fatal(err)
		}
		if forked {
			tree.Grow(10)
			tree.Add([]byte("another record"))
		}
		// A feeder of its own each time: nothing that the log remembers keeps a checkpoint from the witness.
		_, _ = feeder(t, w).Feed(t.Context(), sign(t, log, tree.Grow(size)), &tree)
	}
}

// TestStrangersRaiseNoAlarm: anybody can show old checkpoints to a witness that anybody can reach.
func TestStrangersRaiseNoAlarm(t *testing.T) {
	tests := []struct {
		name, shown string
		want        []string
	}{
		{"old ones in order", "30 15 16 31 15 16 17 18", nil},
		{"old ones for long, while the log grows", "30 15 31 later 16 32 later 17 33", nil},
		{"old ones for long, while the log is idle", "30 15 30 later 16 30 later 17 30", nil},
		{"newer ones with wrong proofs", "30 31! 32! later 32 later 33! 34", nil},
		{"rolled back", "30 15! 16! later 17! 18!", []string{"was rolled back: it had 30 records and now has 17"}},
		{"rolled back, while somebody repeats old ones", "30 15! 20 16! later 20 17!", []string{"was rolled back"}},
		{"rolled back, while somebody repeats the newest at times", "30 15! later 16! 30 15! later 16!", []string{"now has 16"}},
		{"forked", "30 31! later 60!", []string{"was forked"}},
		{"forked at the same size", "30 30!", []string{"was forked"}},
		{"proven after a suspicion", "30 31! later 60! 30! 30!", []string{"of 60 records", "checkpoint of 30 records is"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := newLog(t, "cryptoserve/bank/node-1")
				w, alarms := open(t, t.TempDir(), newCosigner(t), log)
				w.GracePeriod = PublicGracePeriod
				show(t, w, log, tt.shown)
				if len(*alarms) != len(tt.want) {
					t.Fatalf("%d alarms %v, want %d", len(*alarms), *alarms, len(tt.want))
				}
				for i, a := range *alarms {
					if !strings.Contains(a.String(), tt.want[i]) {
						t.Errorf("alarm %q, want one with %q", a, tt.want[i])
					}
				}
			})
		})
	}
}

// TestRepeatedCheckpointIsNotWrittenAgain, but one that more keys signed is, since a key may be changed later.
func TestRepeatedCheckpointIsNotWrittenAgain(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, t.TempDir(), newCosigner(t), log)
	var tree treetest.Tree
	whole := sign(t, log, tree.Grow(3))
	half := whole[:bytes.LastIndex(whole[:len(whole)-1], []byte("\n"))+1]
	var before os.FileInfo
	for _, tt := range []struct {
		name    string
		signed  []byte
		written bool
	}{{"the first", half, true}, {"the same", half, false}, {"another signature", whole, true}, {"the same again", whole, false}, {"one less", half, false}} {
		if _, err := feeder(t, w).Feed(t.Context(), tt.signed, &tree); err != nil {
			t.Fatal(err)
		}
		now, err := os.Stat(filepath.Join(w.Dir, originHash(log.Origin())+checkpointSuffix))
		if err != nil {
			t.Fatal(err)
		}
		if written := before == nil || !os.SameFile(before, now); written != tt.written {
			t.Errorf("%s: written is %v", tt.name, written)
		}
		before = now
	}
}

// TestAlarms shows the witness sequences of checkpoints. Only nodes of its cluster can reach it.
func TestAlarms(t *testing.T) {
	tests := []struct {
		name, shown string
		want        []string // by the words of each alarm
		goesOn      int      // how often it did after an alarm
	}{
		{"a late duplicate", "20 30 20 31", nil, 0},
		{"the same again and again", "20 30 20 20 20 31 20 32", nil, 0},
		{"late ones in another order", "5 30 20 15 31", nil, 0},
		{"late ones that follow others", "20 30 20 31 21 32 22 33", nil, 0},
		{"rolled back", "30 15 16", []string{"was rolled back: it had 30 records and now has 16"}, 0},
		{"rolled back, told once", "30 15 16 17 18", []string{"now has 16"}, 0},
		{"rolled back, put right, rolled back", "30 15 16 31 15 16", []string{"had 30", "had 31"}, 1},
		{"rolled back and gone on", "30 15! 16! 31!", []string{"was rolled back"}, 0},
		{"forked at the same size", "30 30!", []string{"was forked"}, 0},
		{"forked", "30 31! 32!", []string{"was forked: its checkpoint of 32 records is inconsistent with the cosigned checkpoint of 30"}, 0},
		{"one bad proof", "30 31! 31 32", nil, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			log := newLog(t, "cryptoserve/bank/node-1")
			w, alarms := open(t, t.TempDir(), newCosigner(t), log)
			goesOn := 0
			w.Recovered = func(origin string) {
				if goesOn++; origin != log.Origin() {
					t.Errorf("the log %q goes on", origin)
				}
			}
			show(t, w, log, tt.shown)
			if goesOn != tt.goesOn {
				t.Errorf("it goes on %d times, want %d", goesOn, tt.goesOn)
			}
			if len(*alarms) != len(tt.want) {
				t.Fatalf("%d alarms %v, want %d", len(*alarms), *alarms, len(tt.want))
			}
			for i, a := range *alarms {
				if !strings.Contains(a.String(), tt.want[i]) || strings.Contains(a.String(), "\n") || a.Err != nil {
					t.Errorf("alarm %q, want one line with %q", a, tt.want[i])
				}
				for name, size := range map[string]int64{"cosigned": a.Cosigned, "shown": a.Shown} {
					signed, err := os.ReadFile(filepath.Join(a.Evidence, name+".checkpoint"))
					if err != nil {
						t.Fatal(err)
					}
					if c, err := checkpoint.Open(signed, w.Keys(log.Origin())...); err != nil || c.N != size {
						t.Errorf("evidence %s: %+v, %v, want a signed checkpoint of size %d", name, c, err, size)
					}
				}
			}
		})
	}
}

func TestLogLearnsThatItWasRolledBack(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, alarms := open(t, t.TempDir(), newCosigner(t), log)
	var tree, old treetest.Tree
	f := feeder(t, w)
	if _, err := f.Feed(t.Context(), sign(t, log, tree.Grow(30)), &tree); err != nil {
		t.Fatal(err)
	}
	for size := int64(20); size < 23; size++ {
		_, err := f.Feed(t.Context(), sign(t, log, old.Grow(size)), &old)
		if ahead, ok := errors.AsType[*AheadError](err); !ok || ahead.Known != 30 || ahead.Have != size {
			t.Errorf("size %d: %v, want an AheadError", size, err)
		}
	}
	if len(*alarms) != 1 {
		t.Errorf("the witness raised %v, want one alarm", *alarms)
	}
}

// TestDamagedFileIsNeverTakenForNothing cuts the file at each byte, and changes each.
func TestDamagedFileIsNeverTakenForNothing(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, t.TempDir(), newCosigner(t), log)
	var tree treetest.Tree
	if _, err := feeder(t, w).Feed(t.Context(), sign(t, log, tree.Grow(3)), &tree); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(w.Dir, originHash(log.Origin())+".checkpoint")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	look := func(what string, damaged []byte) {
		if err := os.WriteFile(path, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		kept, _, err := w.read(originHash(log.Origin()))
		if err == nil && kept == tree.Head() {
			return // one signature was damaged, and another vouches for the rest
		}
		if refused, ok := errors.AsType[*DamagedError](err); !ok || refused.File != path || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: read as %+v, %v", what, kept, err)
		}
	}
	for i := range whole {
		look(fmt.Sprintf("cut at byte %d", i), whole[:i])
		changed := bytes.Clone(whole)
		changed[i] ^= 0x10
		look(fmt.Sprintf("byte %d changed", i), changed)
	}

	other := filepath.Join(w.Dir, originHash("cryptoserve/bank/node-2")+".checkpoint")
	if err := os.WriteFile(other, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if signed, err := w.Latest("cryptoserve/bank/node-2"); err == nil || !strings.Contains(err.Error(), "belongs to another log") {
		t.Errorf("a copy in the place of another log's file: %q, %v", signed, err)
	}

	if err := os.WriteFile(path, make([]byte, len(whole)), 0o600); err != nil {
		t.Fatal(err)
	}
	status, response, err := w.HandleAddCheckpoint(t.Context(), (&request{signed: sign(t, log, tree.Head())}).marshal())
	if status != http.StatusInternalServerError || err == nil || strings.Contains(string(response), w.Dir) {
		t.Errorf("%d %q, %v, want a fault that the log does not learn", status, response, err)
	}
}

func TestNothingIsCosignedThatCannotBeKept(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, filepath.Join(t.TempDir(), "w"), newCosigner(t), log)
	if err := os.RemoveAll(w.Dir); err != nil {
		t.Fatal(err)
	}
	var tree treetest.Tree
	line, err := w.Add(t.Context(), (&request{signed: sign(t, log, tree.Grow(3))}).marshal())
	if line != nil || err == nil || !strings.Contains(err.Error(), "store cosigned checkpoint") {
		t.Errorf("got %q, %v, want no cosignature and a storage error", line, err)
	}
}

func TestCanceledRequestIsSkipped(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, t.TempDir(), newCosigner(t), log)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	var tree treetest.Tree
	if line, err := w.Add(ended, (&request{signed: sign(t, log, tree.Grow(3))}).marshal()); !errors.Is(err, context.Canceled) {
		t.Errorf("got %q, %v, want context.Canceled", line, err)
	}
}

func TestDirectoryIsLocked(t *testing.T) {
	w, _ := open(t, t.TempDir(), newCosigner(t))
	if _, err := Open(Config{Dir: w.Dir, Cosigner: w.Cosigner}); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("a second one: %v", err)
	}
	w.Close()
	again, err := Open(Config{Dir: w.Dir, Cosigner: w.Cosigner})
	if err != nil {
		t.Fatal(err)
	}
	again.Close()
}

// TestOneHistoryIsCosigned has two copies of a log, each with records of its own, ask at the same time.
func TestOneHistoryIsCosigned(t *testing.T) {
	log := newLog(t, "cryptoserve/bank/node-1")
	w, _ := open(t, t.TempDir(), newCosigner(t), log)
	var cosigned [2]int
	var copies sync.WaitGroup
	for i := range cosigned {
		copies.Go(func() {
			var tree treetest.Tree
			tree.Add([]byte{byte(i)})
			f := feeder(t, w)
			for size := int64(1); size < 20; size++ {
				signed, err := log.Sign(t.Context(), tree.Grow(size))
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := f.Feed(t.Context(), signed, &tree); err == nil {
					cosigned[i]++
				}
			}
		})
	}
	copies.Wait()
	if cosigned[0] > 0 == (cosigned[1] > 0) {
		t.Errorf("cosigned %d checkpoints of one copy and %d of the other, want one of them to have none", cosigned[0], cosigned[1])
	}
}

func FuzzRequest(f *testing.F) {
	var tree treetest.Tree
	signed := sign(f, newLog(f, "cryptoserve/bank/node-1"), tree.Grow(3))
	f.Add((&request{signed: signed}).marshal())
	f.Add((&request{old: 2, proof: make(tlog.TreeProof, 2), signed: signed}).marshal())
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := parseRequest(body)
		if err != nil {
			return
		}
		again, err := parseRequest(r.marshal())
		if err != nil || again.old != r.old || again.shown != r.shown || !bytes.Equal(again.signed, r.signed) {
			t.Errorf("%q was read as %+v, and that as %+v, %v", body, r, again, err)
		}
		_ = r.check(tree.Head()) // must not panic
	})
}
