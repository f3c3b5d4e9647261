package bench

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"cryptoserve/api/wire"
)

const (
	batchPath  = "/api/v1/crypto/batch/encrypt"
	batchItems = 100
	// partRounds is the maximum number of rounds in the batch and signature benchmarks.
	partRounds = 5
)

// batchLoad returns a load of batch requests that each encrypt batchItems plaintexts of size bytes.
func batchLoad(tb testing.TB, s *server, size int) *load {
	return batchLoadIn(tb, s, benchContext, size)
}

func batchLoadIn(tb testing.TB, s *server, contextName string, size int) *load {
	in := wire.BatchEncryptRequest{Context: contextName}
	for range batchItems {
		in.Items = append(in.Items, wire.BatchEncryptItem{Plaintext: plaintext(size)})
	}
	return newLoad(tb, s, batchPath, in, func(r wire.BatchEncryptResponse) error {
		if r.Succeeded != batchItems || len(r.Results) != batchItems {
			return fmt.Errorf("only %d of %d batch items succeeded", r.Succeeded, batchItems)
		}
		for i, item := range r.Results {
			if len(item.Ciphertext) < size+28 {
				return fmt.Errorf("item %d: a ciphertext of %d bytes is too short for a plaintext of %d bytes", i, len(item.Ciphertext), size)
			}
		}
		return nil
	})
}

// batchDecryptLoad returns a load of batch requests that each decrypt the result of one batchLoad.
func batchDecryptLoad(b *testing.B, s *server, size int) *load {
	in := wire.BatchDecryptRequest{Context: benchContext}
	for _, item := range sendOnce[wire.BatchEncryptResponse](b, batchLoad(b, s, size)).Results {
		in.Items = append(in.Items, wire.BatchDecryptItem{Ciphertext: item.Ciphertext})
	}

	return newLoad(b, s, "/api/v1/crypto/batch/decrypt", in, func(r wire.BatchDecryptResponse) error {
		if r.Succeeded != batchItems {
			return fmt.Errorf("only %d of %d batch items succeeded", r.Succeeded, batchItems)
		}
		return nil
	})
}

// batchesBeside compares batch decryption with that of the --beside daemon, if there is one.
func (s *bench) batchesBeside(b *testing.B) {
	for _, mode := range slices.Sorted(maps.Keys(s.beside)) {
		own := &row{load: batchDecryptLoad(b, s.daemons[mode], goalSize)}
		other := &row{load: batchDecryptLoad(b, s.beside[mode], goalSize)}

		s.take(b, s.rounds, s.slice, own, other)
		show(b, "decrypt/"+mode, compared(own, other, "beside"))
	}
}

// batches compares the per-item throughput of batch requests with that of single requests.
func (s *bench) batches(b *testing.B) {
	var rows []*row
	for _, mode := range auditModes {
		rows = append(rows, &row{name: mode, load: encryptLoad(b, s.daemons[mode], goalSize)}, &row{load: batchLoad(b, s.daemons[mode], goalSize)})
	}
	s.take(b, min(s.rounds, partRounds), s.slice/2, rows...)
	for i := 0; i < len(rows); i += 2 {
		single, batch := rows[i].slices, rows[i+1].slices
		show(b, rows[i].name, metrics{
			"single/s": median(rates(single)), "items/s": batchItems * median(rates(batch)),
			"of-single":     batchItems * median(ratios(batch, single)),
			"single-cpu-us": cpuPerOperation(single), "item-cpu-us": cpuPerOperation(batch) / batchItems,
		})
	}

	s.batchesBeside(b)
}
