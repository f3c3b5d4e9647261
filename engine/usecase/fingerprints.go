package usecase

import (
	"cryptoserve/engine/audit"
	"cryptoserve/engine/format/envelope"
)

// A use case may put fingerprints in its audit record before it knows the outcome. Record decides whether they are stored.

// Releasing returns the fingerprints of an operation that releases the plaintext of a binary ciphertext.
func Releasing(ciphertext []byte) audit.Fingerprints {
	return audit.Released(envelope.Fingerprint(ciphertext))
}

// dropUnearnedFingerprints removes the fingerprints of a failed operation, whose input may be anything, and all
// fingerprints before protocol version 9.
func (b *Base) dropUnearnedFingerprints(r *audit.Record) {
	mayHaveFingerprints := r.Fingerprints != audit.Fingerprints{} || len(r.Items) > 0
	if !mayHaveFingerprints {
		return
	}

	served := r.Result == audit.Success || r.Result == audit.Started
	if served && b.recordsFingerprints() {
		return
	}

	r.Fingerprints = audit.Fingerprints{}
	for i := range r.Items {
		r.Items[i].Fingerprints = audit.Fingerprints{}
	}
}

// recordsFingerprints reports whether version 9 is finalized. That is permanent, so a request need not look it up again.
func (b *Base) recordsFingerprints() bool {
	if b.fingerprinting.Load() {
		return true
	}

	finalized := b.Store.View().Cluster().Since9()
	if finalized {
		b.fingerprinting.Store(true)
	}
	return finalized
}
