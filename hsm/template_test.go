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

// provisionedTemplate is a provisioned token that is created once and copied by most tests. RSA key pairs take a second
// or more to generate and can be unwrapped in every copy, so they are cached too.
var provisionedTemplate struct {
	once     sync.Once
	dir      string
	err      error
	receiver receiver // created on first use, by a test that is not parallel

	mu    sync.Mutex // guards pairs
	pairs map[algs.Name][]tokenKey
}

func provisionTemplate(r *fixture) error {
	ctx := context.Background() // the template outlives the test that creates it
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

// fill replaces the tokens in store with those of a template.
func fill(tb testing.TB, store *softhsm.Store, template string) {
	tb.Helper()
	if err := os.RemoveAll(store.Tokens()); err != nil {
		tb.Fatal(err)
	}
	if err := os.CopyFS(store.Tokens(), os.DirFS(filepath.Join(template, "tokens"))); err != nil {
		tb.Fatal(err)
	}
}

// load opens the token and loads its keys.
func (r *fixture) load(tb testing.TB) *fixture {
	tb.Helper()
	if err := r.open(tb).Load(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return r
}

// newToken returns a provisioned token with its keys loaded.
func newToken(tb testing.TB) *fixture {
	tb.Helper()
	return provisionedFixture(tb).load(tb)
}

// newKey returns an HSM-protected key. RSA key pairs may be shared with other tests, but each call on a fixture returns
// a different one.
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

// newReceiver returns an import key pair.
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
