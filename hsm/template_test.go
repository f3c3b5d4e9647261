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

// provisionedTemplate is a token with the keys of a first run, made once: most tests begin with a copy of it. RSA pairs, which take the token a second or
// more, open in each copy, so that each is made once too.
var provisionedTemplate struct {
	once     sync.Once
	dir      string
	err      error
	receiver receiver // created on first use, by a test that is not parallel

	mu    sync.Mutex // guards pairs
	pairs map[algs.Name][]tokenKey
}

func provisionTemplate(r *fixture) error {
	ctx := context.Background() // the first test that asks makes it for all
	token, err := Open(ctx, r.cfg)
	if err != nil {
		return err
	}
	r.Token = token
	if err := r.Provision(ctx); err != nil {
		return err
	}
	provisionedTemplate.pairs = map[algs.Name][]tokenKey{}
	if err := r.Close(ctx); err != nil {
		return err
	}
	if provisionedTemplate.dir, err = os.MkdirTemp("", "cryptoserve-ready-"); err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(provisionedTemplate.dir, "tokens"), os.DirFS(r.store.Tokens()))
}

// provisionedFixture returns an unopened fixture for a copy of the provisioned HSM.
func provisionedFixture(tb testing.TB) *fixture {
	tb.Helper()
	module, store := softhsmtest.New(tb)
	provisionedTemplate.once.Do(func() {
		r := fixtureFor(tb, module, store, testLabel)
		if provisionedTemplate.err = r.initToken(testLabel, testSOPIN, testPIN); provisionedTemplate.err == nil {
			provisionedTemplate.err = provisionTemplate(r)
		}
	})
	if provisionedTemplate.err != nil {
		tb.Fatal(provisionedTemplate.err)
	}
	fill(tb, store, provisionedTemplate.dir)
	r := fixtureFor(tb, module, store, testLabel)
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
func (r *fixture) load(tb testing.TB) *fixture {
	tb.Helper()
	if err := r.open(tb).Load(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return r
}

// newToken returns a token with the keys of a first run.
func newToken(tb testing.TB) *fixture {
	tb.Helper()
	return provisionedFixture(tb).load(tb)
}

// newKey returns a key of the token. An RSA pair may have been made for another test, but for no other call of this one.
func (r *fixture) newKey(tb testing.TB, name algs.Name) tokenKey {
	tb.Helper()
	shared := r.taken != nil && strings.HasPrefix(string(name), "RSA")
	if n := r.taken[name]; shared {
		provisionedTemplate.mu.Lock()
		defer provisionedTemplate.mu.Unlock()
		if r.taken[name]++; n < len(provisionedTemplate.pairs[name]) {
			return provisionedTemplate.pairs[name][n]
		}
	}
	k := r.makeKey(tb, name)
	if shared {
		provisionedTemplate.pairs[name] = append(provisionedTemplate.pairs[name], k)
	}
	return k
}

func (r *fixture) makeKey(tb testing.TB, name algs.Name) tokenKey {
	tb.Helper()
	public, blob, err := r.GenerateKey(tb.Context(), "", name)
	if err != nil {
		tb.Fatalf("%s: %v", name, err)
	}
	return tokenKey{name, public, blob}
}

// newReceiver returns a pair that receives keys.
func (r *fixture) newReceiver(tb testing.TB) receiver {
	tb.Helper()
	if r.taken == nil {
		return r.makeReceiver(tb)
	}
	useSmallImportKeys(tb)
	if provisionedTemplate.receiver.pub == nil {
		provisionedTemplate.receiver = newToken(tb).makeReceiver(tb)
	}
	return provisionedTemplate.receiver
}
