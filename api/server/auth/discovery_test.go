package auth

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// ed25519Members is the public key of RFC 8037 appendix A.2.
const ed25519Members = `"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"`

// fakeIssuer serves one key, whose ID the test can change.
type fakeIssuer struct {
	keyID   atomic.Pointer[string] // nil makes a fetch hang until it times out
	fetches atomic.Int32
}

func (f *fakeIssuer) publish(keyID string) { f.keyID.Store(&keyID) }

func (f *fakeIssuer) cache() *discoveredKeys {
	return &discoveredKeys{
		now: time.Now, log: slog.New(slog.DiscardHandler),
		fetch: func(ctx context.Context) ([]byte, error) {
			f.fetches.Add(1)
			if id := f.keyID.Load(); id != nil {
				return []byte(`{"keys":[{"kid":"` + *id + `",` + ed25519Members + `}]}`), nil
			}
			<-ctx.Done()
			return nil, errors.New("timeout")
		},
	}
}

func TestDiscoveredKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := new(fakeIssuer)
		cache := issuer.cache()
		// want is the ID of the returned key, or "" if the keys are unavailable.
		check := func(step, keyID, want string, fetches int32, wait time.Duration) {
			t.Helper()
			start, got := time.Now(), ""
			if keys, ok := cache.get(keyID); ok {
				got = keys[0].ID
			}
			waited := time.Since(start)
			synctest.Wait()
			if n := issuer.fetches.Swap(0); got != want || n != fetches || waited != wait {
				t.Errorf("%s: key %q, %d fetches, waited %v; want %q, %d, %v", step, got, n, waited, want, fetches, wait)
			}
		}
		issuer.publish("a")
		check("first use", "a", "a", 1, 0)
		check("cached", "a", "a", 0, 0)
		issuer.publish("b")
		check("unknown key, rate limited", "b", "a", 0, 0)
		time.Sleep(fetchInterval)
		check("unknown key", "b", "b", 1, 0)

		issuer.publish("c")
		time.Sleep(keysRefresh)
		check("background refresh", "b", "b", 1, 0)
		check("withdrawn key", "b", "c", 0, 0)
		issuer.publish("d")
		time.Sleep(keysIdle)
		check("withdrawn while idle", "c", "d", 1, 0)

		issuer.keyID.Store(nil)
		time.Sleep(keysRefresh)
		check("outage, cached key", "d", "d", 1, 0)
		check("outage, unknown key", "e", "", 0, fetchTimeout)
		check("outage, rate limited", "e", "", 0, 0)
		time.Sleep(keysMaxAge)
		check("outage, keys too old", "d", "", 1, fetchTimeout)
		issuer.publish("d")
		time.Sleep(fetchInterval)
		check("recovered", "d", "d", 1, 0)
	})
}

func TestDiscoveryLimitsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := new(fakeIssuer)
		cache := issuer.cache()
		var done atomic.Int32
		for range maxFetchWaiters + 3 {
			go func() { cache.get("a"); done.Add(1) }()
		}
		synctest.Wait()
		if done.Load() != 3 || issuer.fetches.Load() != 1 {
			t.Errorf("%d requests did not wait, and there were %d fetches", done.Load(), issuer.fetches.Load())
		}
		time.Sleep(fetchTimeout + time.Second)
	})
}
