package transit_test

import (
	"bytes"
	"fmt"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/transit"
)

// The items of a batch share keys across two versions and three derivation contexts, and get what single requests get.
func TestBatchWithSharedKeysEqualsSingleRequests(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	service := w.Engine.Transit

	derived := testbed.ConvergentAES
	derived.Convergent = false

	for name, key := range map[string]entity.TransitKey{"t-derived": derived, "t-convergent": testbed.ConvergentAES} {
		w.StoreTransitKey(name, key, testbed.KnownSecret(1))
		w.Rotate(name)

		batch := transit.BatchRequest{Key: name}
		for i := range 12 {
			batch.Items = append(batch.Items, transit.Item{Data: []byte("secret"), Context: []byte{byte(i % 3)}, Version: uint32(1 + i%2)})
		}
		encrypted, err := service.EncryptBatch(t.Context(), w.Call(), &batch)
		w.Check(err)

		for i, item := range encrypted.Items {
			w.Check(item.Err)
			batch.Items[i].Data, batch.Items[i].Version = item.Data, 0
		}
		valid, first := len(batch.Items), batch.Items[0]
		batch.Items = append(batch.Items,
			transit.Item{Data: first.Data, Context: []byte{1}},
			transit.Item{Data: first.Data},
			transit.Item{Data: first.Data, Context: first.Context, AssociatedData: []byte("other")})

		decrypted, err := service.DecryptBatch(t.Context(), w.Call(), &batch)
		w.Check(err)
		rewrapped, err := service.RewrapBatch(t.Context(), w.Call(), &batch)
		w.Check(err)

		for i, item := range batch.Items {
			single := transit.Request{Key: name, Data: item.Data, Context: item.Context, AssociatedData: item.AssociatedData}
			want, wantErr := w.TransitDecrypt(single)

			got := decrypted.Items[i]
			sameErrors := fmt.Sprint(got.Err, rewrapped.Items[i].Err) == fmt.Sprint(wantErr, wantErr)
			if !sameErrors || !bytes.Equal(got.Data, want.Data) || (wantErr == nil) != (i < valid) {
				t.Errorf("%s, item %d: got %v and %v, want %v", name, i, got.Err, rewrapped.Items[i].Err, wantErr)
			}

			single.Data = rewrapped.Items[i].Data
			if again, _ := w.TransitDecrypt(single); !bytes.Equal(again.Data, want.Data) {
				t.Errorf("%s, item %d: the rewrapped ciphertext does not hold the plaintext", name, i)
			}
		}
	}
}
