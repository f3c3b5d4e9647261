package hsmtest

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

// faultyHSM is a token used to inject a fault into each PKCS#11 call in turn.
type faultyHSM struct {
	dir    string
	module string // the real module behind the shim
	config hsm.Config
	key    []byte
	pub    crypto.PublicKey
	shims  int
}

// newFaultyHSM creates and provisions a token.
func newFaultyHSM(t *testing.T, soft hsm.Config, number int) *faultyHSM {
	t.Helper()
	f := &faultyHSM{dir: t.TempDir(), module: soft.Module, config: soft}
	f.config.TokenLabel = fmt.Sprintf("token-%d", number)
	var err error
	if f.config.Profile, err = hsm.ProfileNamed("minimal"); err != nil { // fewer objects, fewer calls
		t.Fatal(err)
	}
	f.config.Sessions, f.config.Log = 1, slog.New(slog.DiscardHandler)
	if err := hsm.InitTokenWith(f.config, sensitive.New([]byte("87654321"))); err != nil {
		t.Fatal(err)
	}
	token, closeToken := open(t, f.config)
	out, err := token.Expand(t.Context(), []byte("info"), 32)
	if err != nil {
		t.Fatal(err)
	}
	f.key, f.pub = out.Reveal(), token.NodeSigner().Public()
	closeToken()
	f.config.Limit = 300 * time.Millisecond
	return f
}

// try opens the token, derives a key and signs, with the fault answer injected into call number turn. Failures must be
// retryable, and the retry must use the same keys. met reports whether the fault was triggered.
func (f *faultyHSM) try(ctx context.Context, answer, turn uint) (met bool, err error) {
	once := filepath.Join(f.dir, fmt.Sprintf("%x-%d", answer, turn))
	for {
		token, err := f.start(ctx, ReturnsOnce(once, answer, turn))
		if err == nil {
			err = errors.Join(f.use(ctx, token), token.Close(context.WithoutCancel(ctx)))
		}
		if err == nil {
			break
		}
		if !errors.Is(err, fault.HSMUnavailable) || ctx.Err() != nil {
			return true, err
		}
	}
	_, err = os.Stat(once)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}

func (f *faultyHSM) start(ctx context.Context, rule Rule) (*hsm.Token, error) {
	f.shims++ // a PIN is never retried with the same library after an interrupted login
	c := f.config
	c.Module = filepath.Join(f.dir, fmt.Sprintf("%d.so", f.shims))
	if err := writeShim(c.Module, f.module, rule); err != nil {
		return nil, err
	}
	token, err := hsm.Open(ctx, c)
	if err != nil {
		return nil, err
	}
	if err := token.Load(ctx); err != nil {
		return nil, errors.Join(err, token.Close(ctx))
	}
	return token, nil
}

// use derives a key and signs, retrying each operation until the token has recovered from any injected fault.
func (f *faultyHSM) use(ctx context.Context, token *hsm.Token) error {
	ctx, cancel := context.WithCancel(ctx)
	var recovery sync.WaitGroup
	defer recovery.Wait()
	defer cancel()
	recovery.Go(func() { _ = token.Run(ctx) }) // Run returns nil
	digest := digestOf(crypto.SHA256)
	for _, work := range []func() error{
		func() error {
			out, err := token.Expand(ctx, []byte("info"), 32)
			if err == nil && !bytes.Equal(out.Reveal(), f.key) {
				err = errors.New("another key")
			}
			return err
		},
		func() error {
			signature, err := token.NodeSigner().Sign(rand.Reader, digest, crypto.SHA256)
			if err == nil && !ecdsa.VerifyASN1(f.pub.(*ecdsa.PublicKey), digest, signature) {
				err = errors.New("a wrong signature")
			}
			return err
		},
	} {
		err := work()
		for ; errors.Is(err, fault.HSMUnavailable) && ctx.Err() == nil; err = work() {
			time.Sleep(10 * time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// TestModuleFailsAtEachCall makes the helper process abort, and then hang, at each PKCS#11 call of startup, key
// derivation and signing.
func TestModuleFailsAtEachCall(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t) // with the race detector, healthy calls would exceed the short call limit
	soft := SoftHSM(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var tokens []*faultyHSM
	for i := range 6 {
		tokens = append(tokens, newFaultyHSM(t, soft, i))
	}
	for name, answer := range map[string]uint{"abort": Abort, "hang": Hang} {
		stride := int64(1)
		if testenv.Quick() && answer == Hang { // each call still fails once, with Abort
			stride = 5
		}

		var next atomic.Int64
		var calls atomic.Int64 // calls that triggered the fault
		var workers sync.WaitGroup
		for _, f := range tokens {
			workers.Go(func() {
				for {
					turn := uint(next.Add(stride)) // #nosec G115 -- small
					met, err := f.try(ctx, answer, turn)
					if err != nil {
						t.Errorf("%s at call %d: %v", name, turn, err)
					}
					if !met || err != nil {
						return
					}
					calls.Add(1)
				}
			})
		}
		workers.Wait()
		if calls.Load() < 50/stride {
			t.Errorf("%s: only %d calls", name, calls.Load())
		}
		t.Logf("%s: at each of %d calls", name, calls.Load())
	}
}
