package hsm

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/softhsm"
	"cryptoserve/softhsm/softhsmtest"
)

// ready is a token with the keys of a first run, made once: most tests begin with a copy of it. RSA pairs, which take the token a second or
// more, open in each copy, so that each is made once too.
var ready struct {
	once     sync.Once
	dir      string
	err      error
	receiver receiver // created on first use, by a test that is not parallel

	mu    sync.Mutex // guards pairs
	pairs map[algs.Name][]tokenKey
}

func makeReady(r *rig) error {
	ctx := context.Background() // the first test that asks makes it for all
	token, err := Open(ctx, r.cfg)
	if err != nil {
		return err
	}
	r.Token = token
	if err := r.Provision(ctx); err != nil {
		return err
	}
	ready.pairs = map[algs.Name][]tokenKey{}
	if err := r.Close(ctx); err != nil {
		return err
	}
	if ready.dir, err = os.MkdirTemp("", "cryptoserve-ready-"); err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(ready.dir, "tokens"), os.DirFS(r.store.Tokens()))
}

// readyRig returns a rig for a copy of the token with keys, and opens nothing yet.
func readyRig(tb testing.TB) *rig {
	tb.Helper()
	module, store := softhsmtest.New(tb)
	ready.once.Do(func() {
		r := rigFor(tb, module, store, testLabel)
		if ready.err = r.initToken(testLabel, testSOPIN, testPIN); ready.err == nil {
			ready.err = makeReady(r)
		}
	})
	if ready.err != nil {
		tb.Fatal(ready.err)
	}
	fill(tb, store, ready.dir)
	r := rigFor(tb, module, store, testLabel)
	r.taken = map[algs.Name]int{}
	return r
}

// fill gives a store the tokens of a template in place of its own.
func fill(tb testing.TB, store *softhsm.Store, template string) {
	tb.Helper()
	if err := os.RemoveAll(store.Tokens()); err != nil {
		tb.Fatal(err)
	}
	if err := os.CopyFS(store.Tokens(), os.DirFS(filepath.Join(template, "tokens"))); err != nil {
		tb.Fatal(err)
	}
}

// load loads the keys of a copy.
func (r *rig) load(tb testing.TB) *rig {
	tb.Helper()
	if err := r.open(tb).Load(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return r
}

// newToken returns a token with the keys of a first run.
func newToken(tb testing.TB) *rig {
	tb.Helper()
	return readyRig(tb).load(tb)
}

// newKey returns a key of the token. An RSA pair may have been made for another test, but for no other call of this one.
func (r *rig) newKey(tb testing.TB, name algs.Name) tokenKey {
	tb.Helper()
	shared := r.taken != nil && strings.HasPrefix(string(name), "RSA")
	if n := r.taken[name]; shared {
		ready.mu.Lock()
		defer ready.mu.Unlock()
		if r.taken[name]++; n < len(ready.pairs[name]) {
			return ready.pairs[name][n]
		}
	}
	k := r.makeKey(tb, name)
	if shared {
		ready.pairs[name] = append(ready.pairs[name], k)
	}
	return k
}

func (r *rig) makeKey(tb testing.TB, name algs.Name) tokenKey {
	tb.Helper()
	public, blob, err := r.GenerateKey(tb.Context(), "", name)
	if err != nil {
		tb.Fatalf("%s: %v", name, err)
	}
	return tokenKey{name, public, blob}
}

// newReceiver returns a pair that receives keys.
func (r *rig) newReceiver(tb testing.TB) receiver {
	tb.Helper()
	if r.taken == nil {
		return r.makeReceiver(tb)
	}
	smallPairs(tb)
	if ready.receiver.pub == nil {
		ready.receiver = newToken(tb).makeReceiver(tb)
	}
	return ready.receiver
}
