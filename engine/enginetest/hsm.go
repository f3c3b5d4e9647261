package enginetest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
	"cryptoserve/softhsm/softhsmtest"
)

// Main runs the tests of a package that uses enginetest, and then removes the SoftHSM2 token. Call it from TestMain.
func Main(m *testing.M) {
	code := softhsmtest.RunWithRSAKeys(m)
	if err := closeHSM(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// Close removes the SoftHSM2 token. It is for packages whose TestMain cannot call Main.
func Close() error { return closeHSM() }

// softHSM is a SoftHSM2 token that tests can call from a testing/synctest bubble.
type softHSM struct {
	*hsm.Token

	work chan func() // see ExpandWith
}

// ExpandWith calls the HSM from a goroutine that is outside any testing/synctest bubble. The HSM client pools its
// timers and channels, and using a timer or channel outside the bubble that created it is a fatal error.
func (h *softHSM) ExpandWith(_ context.Context, generation uint32, info []byte, n int) (key sensitive.Bytes, err error) {
	var done sync.Mutex // unlike a channel or a WaitGroup, a mutex does not belong to a bubble
	done.Lock()
	h.work <- func() {
		defer done.Unlock()
		key, err = h.Token.ExpandWith(context.Background(), generation, info, n)
	}
	done.Lock()
	defer done.Unlock()
	return key, err
}

var closeHSM = func() error { return nil }

// sharedHSM returns the process-wide SoftHSM2 token. All nodes use it, so that they can share snapshots.
var sharedHSM = sync.OnceValues(func() (*softHSM, error) {
	library, err := softhsm.Library()
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "enginetest")
	if err != nil {
		return nil, err
	}
	closeHSM = func() error { return os.RemoveAll(dir) }
	store, err := softhsm.Create(dir)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	config := hsm.Config{
		Module: library, TokenLabel: "enginetest", PIN: sensitive.Copy([]byte("123456")), Env: store.Env(),
		Wait: 5 * time.Minute, // parallel tests queue behind RSA-2048 key generation, whose duration is random
	}
	if err := hsm.InitTokenWith(config, sensitive.Copy([]byte("12345678"))); err != nil {
		return nil, err
	}
	token, err := hsm.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	closeHSM = func() error { return errors.Join(token.Close(ctx), os.RemoveAll(dir)) }
	h := &softHSM{Token: token, work: make(chan func())}
	go func() {
		for call := range h.work {
			go call()
		}
	}()
	return h, token.Provision(ctx)
})

// OrphanLabel is the label of an orphaned key that every Node reports. Another cluster created it.
const OrphanLabel = keys.ResidentLabelPrefix + "0123456789abcdef01234567"

// orphanStore is the shared HSM with a simulated orphan, which keeps the tests independent of each other's objects.
type orphanStore struct{ *softHSM }

func (orphanStore) ResidentKeys(context.Context) (map[string]keys.Creator, error) {
	return map[string]keys.Creator{OrphanLabel: keys.OtherCluster}, nil
}

func (orphanStore) DropKey(context.Context, string) error          { return nil }
func (orphanStore) DropOrphan(context.Context, string, bool) error { return nil }
