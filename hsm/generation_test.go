package hsm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/tools/dev/testenv"
)

// expandWith returns 32 bytes derived from the master key of a generation.
func (r *fixture) expandWith(tb testing.TB, generation uint32) []byte {
	tb.Helper()
	out, err := r.ExpandWith(tb.Context(), generation, []byte("info"), 32)
	if err != nil {
		tb.Fatal(err)
	}
	return out.Reveal()
}

// A new master key generation can be transferred to another token while that token serves requests. Afterwards, both
// tokens can use keys wrapped under either generation.
func TestGenerationMovesBetweenTokens(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	giver, joiner := newPair(t)
	active := uint32(1)
	for _, r := range []*fixture{giver, joiner} {
		r.cfg.Generation = func(tenant string) uint32 {
			if tenant == "acme" {
				return active
			}
			return 1
		}
	}
	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	joiner.open(t).mustReceive(t)
	joiner.run(t)
	first, blobBefore := giver.mustExpand(t), must(giver.GenerateKey(t.Context(), "acme", algs.HMACSHA256))

	kcvs, err := giver.MakeGeneration(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := giver.MakeGeneration(t.Context(), 2); err != nil || !bytes.Equal(again.Master, kcvs.Master) {
		t.Errorf("made again: %v", err)
	}
	if _, err := joiner.ExpandWith(t.Context(), 2, []byte("info"), 32); !errors.Is(err, ErrNoGeneration) || fault.Of(err) != fault.HSMUnavailable {
		t.Errorf("a generation that the token lacks: %v", err)
	}

	stop, stopped := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
			if out, err := joiner.Expand(t.Context(), []byte("info"), 32); err != nil || !bytes.Equal(out.Reveal(), first) {
				stopped <- fmt.Errorf("meanwhile: %w", err)
				return
			}
		}
	}()
	asked, err := joiner.PrepareGeneration(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	transfer, err := giver.TransferGeneration(t.Context(), 2, asked.Join, asked.OAEPHash, giver.officer(asked.Join))
	if err != nil {
		t.Fatal(err)
	}
	if err := joiner.ReceiveGeneration(t.Context(), 2, transfer); err != nil {
		t.Fatal(err)
	}
	if err := joiner.ReceiveGeneration(t.Context(), 2, transfer); err != nil {
		t.Errorf("received again: %v", err)
	}
	close(stop)
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if label, differs := kcvs.differs(joiner.Generations()[2]); differs {
		t.Errorf("another %s", label)
	}
	if left := joiner.has(t, LabelReceive); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
	if second := giver.expandWith(t, 2); bytes.Equal(second, first) || !bytes.Equal(second, joiner.expandWith(t, 2)) {
		t.Error("the second generation derives the keys of the first, or others in the other token")
	}

	active = 2
	blobAfter := must(giver.GenerateKey(t.Context(), "acme", algs.HMACSHA256))
	if before, after := generationOf(blobBefore), generationOf(blobAfter); before != 1 || after != 2 {
		t.Errorf("the blobs are of generations %d and %d", before, after)
	}
	if other := generationOf(must(giver.GenerateKey(t.Context(), "", algs.HMACSHA256))); other != 1 {
		t.Errorf("a key that is not the tenant's is of generation %d", other)
	}
	for _, blob := range [][]byte{blobBefore, blobAfter} {
		want := must2(giver.MAC(t.Context(), algs.HMACSHA256, blob, []byte("m")))
		if got, err := joiner.MAC(t.Context(), algs.HMACSHA256, blob, []byte("m")); err != nil || !bytes.Equal(got, want) {
			t.Errorf("a key of generation %d in the other token: %v", generationOf(blob), err)
		}
	}

	giver.closeNow(t)
	if err := giver.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(giver.expandWith(t, 2), joiner.expandWith(t, 2)) {
		t.Error("the second generation is another one after a start")
	}
}

func generationOf(blob []byte) uint32 {
	generation, _ := keys.WrappedUnder(blob)
	return generation
}

func must(_, blob []byte, err error) []byte { return must2(blob, err) }

func must2(b []byte, err error) []byte {
	if err != nil {
		panic(err)
	}
	return b
}

// An interrupted MakeGeneration must leave the active keys intact, and a retry must succeed.
func TestGenerationIsCutOff(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	full := pkcs11.Error(pkcs11.CKR_DEVICE_MEMORY)
	for name, cut := range map[string]func(*fixture){
		"the second key": func(r *fixture) { r.faults.Set("C_GenerateKey", p11test.Fault{Err: full, After: 1, Times: 1}) },
		"a crash after the first key": func(r *fixture) {
			r.faults.Set("C_GenerateKey", p11test.Fault{Err: full, After: 1, Times: 1, Hook: func() {
				r.faults.Set("C_DestroyObject", p11test.Fault{Err: full})
			}})
		},
		"the token does not come back": func(r *fixture) {
			r.faults.Set("C_Initialize", p11test.Fault{Err: pkcs11.Error(pkcs11.CKR_GENERAL_ERROR), Times: 1})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newToken(t)
			r.run(t)
			before := r.mustExpand(t)
			cut(r)
			if _, err := r.MakeGeneration(t.Context(), 2); err == nil {
				t.Fatal("no error")
			}
			r.faults.Clear()
			r.waitUp(t)
			if !bytes.Equal(r.mustExpand(t), before) {
				t.Error("the first generation derives other keys")
			}
			if err := r.Load(context.Background()); err != nil {
				t.Errorf("the keys in use do not load: %v", err)
			}
			if _, err := r.MakeGeneration(t.Context(), 2); err != nil {
				t.Fatal(err)
			}
			r.expandWith(t, 2)
			want := []string{LabelMaster, "cs-master-2"}
			if got := r.has(t, "cs-master-"); !slices.Equal(got, want) {
				t.Errorf("the token has %v", got)
			}
		})
	}
}

// Dropping a retired generation removes only that generation. The token must still be recognized as the same token
// afterwards.
func TestDroppedGeneration(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newToken(t)
	active := uint32(1)
	r.cfg.Generation = func(string) uint32 { return active }
	r.closeNow(t)
	if err := r.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	for generation := uint32(2); generation <= 3; generation++ {
		if _, err := r.MakeGeneration(t.Context(), generation); err != nil {
			t.Fatal(err)
		}
		active = generation
	}
	first, third := r.mustExpand(t), r.expandWith(t, 3)
	for _, generation := range []uint32{1, 3} {
		if err := r.DropGeneration(t.Context(), generation); fault.Of(err) != fault.Conflict {
			t.Errorf("generation %d: %v", generation, err)
		}
	}
	for range 2 {
		if err := r.DropGeneration(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
	}
	if left := r.has(t, "cs-wrap-private-"); !slices.Equal(left, []string{LabelWrapPrivate, "cs-wrap-private-3"}) {
		t.Errorf("the token has %v", left)
	}
	if _, err := r.ExpandWith(t.Context(), 2, []byte("info"), 32); !errors.Is(err, ErrNoGeneration) {
		t.Errorf("it derives: %v", err)
	}
	if err := r.Load(t.Context()); err != nil {
		t.Errorf("the token is taken for another one: %v", err)
	}
	r.closeNow(t)
	if err := r.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(r.mustExpand(t), first) || !bytes.Equal(r.expandWith(t, 3), third) {
		t.Error("the generations around it derive other keys")
	}
	if _, err := r.MakeGeneration(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
}

// Operations must wait, even beyond Config.Wait, while MakeGeneration reopens the token.
func TestOperationsWaitForANewGeneration(t *testing.T) {
	testenv.Slow(t) // races with a real timeout of 1 ms
	r := newFixture(t)
	r.cfg.Wait = time.Millisecond
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	refused, expanded := make(chan struct{}), make(chan error, 1)
	r.faults.Set("C_Initialize", p11test.Fault{Times: 1, Hook: func() {
		go func() {
			_, err := r.Expand(t.Context(), []byte("info"), 32)
			if err != nil {
				close(refused)
			}
			expanded <- err
		}()
		select {
		case <-refused:
		case <-time.After(100 * r.cfg.Wait):
		}
	}})
	if _, err := r.MakeGeneration(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if err := <-expanded; err != nil {
		t.Errorf("meanwhile: %v", err)
	}
}
