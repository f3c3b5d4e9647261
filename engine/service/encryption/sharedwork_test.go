package encryption_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/envelope"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
)

func piiBatch(items []encryption.BatchItem) *encryption.BatchRequest {
	return &encryption.BatchRequest{Context: "user-pii", Items: items}
}

// encryptTogether returns ciphertexts that share a message key.
func encryptTogether(w *testbed.Fixture, count int) (items []encryption.BatchItem) {
	plaintexts := testbed.Items(slices.Repeat([]string{"secret"}, count)...)
	out, err := w.Engine.Encryption.EncryptBatch(w.T.Context(), w.Call(), piiBatch(plaintexts))
	w.Check(err)

	for _, item := range out.Items {
		items = append(items, encryption.BatchItem{Data: item.Data})
	}
	return items
}

func TestBatchDerivesEachMessageKeyOnce(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	service := w.Engine.Encryption

	first, second := encryptTogether(w, 20), encryptTogether(w, 20)
	w.Rotate("user-pii")
	third := encryptTogether(w, 20)

	var items []encryption.BatchItem
	for i := range first {
		items = append(items, first[i], second[i], third[i])
	}

	counter := service.NewWorkCounter()
	out, err := service.DecryptBatchWith(t.Context(), w.Call(), counter.ForItem, piiBatch(items))
	if err != nil || out.Failed() > 0 || len(counter.Openers) != 3 {
		t.Errorf("decryption: got %d derivations, %d failures and %v, want 3 and no failure", len(counter.Openers), out.Failed(), err)
	}

	salts, nonces := map[[envelope.SaltBytes]byte]bool{}, map[string]bool{}
	for range 2 {
		counter = service.NewWorkCounter()
		out, err = service.RewrapBatchWith(t.Context(), w.Call(), counter.ForItem, piiBatch(items))
		if err != nil || out.Failed() > 0 || len(counter.Openers) != 3 {
			t.Fatalf("rewrap: got %d derivations, %d failures and %v, want 3 and no failure", len(counter.Openers), out.Failed(), err)
		}

		for _, item := range out.Items {
			frame, err := envelope.Parse(item.Data)
			w.Check(err)
			salts[frame.Salt] = true
			nonces[string(item.Data[len(frame.Prefix()):][:envelope.NonceBytes])] = true
		}
	}
	if len(salts) != 2 || len(nonces) != 2*len(items) {
		t.Errorf("two rewraps used %d message keys and %d nonces, want 2 and %d", len(salts), len(nonces), 2*len(items))
	}
}

// Every byte of a ciphertext is altered, behind an item that has shared the genuine message key.
func TestSharedKeyChangesNoFailure(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	items := encryptTogether(w, 1)
	genuine := items[0].Data

	items = append(items, encryption.BatchItem{Data: genuine, AssociatedData: []byte("other")})
	for i := range genuine {
		altered := slices.Clone(genuine)
		altered[i] ^= 1
		items = append(items, encryption.BatchItem{Data: altered}, encryption.BatchItem{Data: genuine[:i]})
	}
	items = append(items, items[0])

	out, err := w.Engine.Encryption.DecryptBatch(t.Context(), w.Call(), piiBatch(items))
	w.Check(err)

	describe := func(err error) string { return fmt.Sprint(err, fault.CauseOf(err), fault.KeyOf(err)) }
	for i, item := range items {
		want, wantErr := w.Decrypt("user-pii", item.Data, string(item.AssociatedData))
		if got := out.Items[i]; describe(got.Err) != describe(wantErr) || !bytes.Equal(got.Data, want.Plaintext) {
			t.Errorf("item %d: got %s, want %s", i, describe(got.Err), describe(wantErr))
		}
	}
}

func TestFailedDecryptionSharesNoKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	items := encryptTogether(w, 3)
	for i := range items {
		items[i].AssociatedData = []byte("other")
	}

	counter := w.Engine.Encryption.NewWorkCounter()
	out, err := w.Engine.Encryption.DecryptBatchWith(t.Context(), w.Call(), counter.ForItem, piiBatch(items))
	if err != nil || out.Failed() != 3 || len(counter.Openers) != 0 {
		t.Errorf("got %d shared keys, %d failures and %v, want 0 and 3 failures", len(counter.Openers), out.Failed(), err)
	}
}

// Every evaluation of a rule allocates, so a batch that evaluates it for each item allocates that much more.
func TestBatchEvaluatesSizePoliciesOnce(t *testing.T) { //nolint:paralleltest // AllocsPerRun counts the whole process
	const items = 500

	w := testbed.New(t)
	service := w.Engine.Encryption
	request := piiBatch(encryptTogether(w, items))

	allocations := func() (counts []float64) {
		for _, operate := range []func() (encryption.BatchResult, error){
			func() (encryption.BatchResult, error) { return service.EncryptBatch(t.Context(), w.Call(), request) },
			func() (encryption.BatchResult, error) { return service.DecryptBatch(t.Context(), w.Call(), request) },
			func() (encryption.BatchResult, error) { return service.RewrapBatch(t.Context(), w.Call(), request) },
		} {
			counts = append(counts, testing.AllocsPerRun(3, func() { w.Check(testbed.Second(operate())) }))
		}
		return counts
	}

	without := allocations()
	w.PutPolicy(policies.PolicySpec{Expression: "data.size < 4096"})

	for i, with := range allocations() {
		if added := with - without[i]; added >= items {
			t.Errorf("operation %d: a size policy added %.0f allocations, want fewer than one per item", i, added)
		}
	}
}
