package saltbatch

import (
	"context"
	"crypto/rand"
	"testing"
	"testing/synctest"

	"cryptoserve/engine/record/keys"
)

func TestConcurrentSaltsShareHSMCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const requests = 16
		calls := 0
		release := make(chan struct{})
		random := func(_ context.Context, n int) ([]byte, error) {
			calls++
			<-release

			out := make([]byte, n)
			rand.Read(out)
			return out, nil
		}

		var batches Batches
		salts := make(chan []byte, requests)
		for range requests {
			go func() {
				salt, err := batches.Draw(t.Context(), random)
				if err != nil || len(salt) != keys.SaltBytes {
					t.Errorf("got %d bytes and the error %v, want a salt", len(salt), err)
				}
				salts <- salt
			}()
		}
		synctest.Wait()
		close(release)

		distinct := map[string]bool{}
		for range requests {
			distinct[string(<-salts)] = true
		}
		if len(distinct) != requests || calls > 2 {
			t.Errorf("got %d distinct salts from %d calls, want %d from at most 2", len(distinct), calls, requests)
		}
		if len(batches.byCaller) != 0 {
			t.Error("a batch outlived its requests")
		}
	})
}
