package hsm

import (
	"crypto/rsa"
	"fmt"
	"slices"

	"cryptoserve/engine/fault"
)

// Rewrap decrypts the transferred keys with the given RSA private key and wraps them under the join key of another HSM.
// The plaintext keys pass through this process's memory, so Rewrap is used only on an offline host, when key custodians
// recover the cluster keys.
func (t *Transfer) Rewrap(key *rsa.PrivateKey, to *JoinKeys) (Transfer, error) {
	const op = "hsm.Rewrap"
	pub, err := parseJoinKey(op, to.Join)
	if err != nil {
		return Transfer{}, err
	}
	from := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == t.OAEPHash })
	into := slices.IndexFunc(importOAEP, func(o *oaep) bool { return o.name == to.OAEPHash })
	if from < 0 || into < 0 {
		return Transfer{}, fieldError(op, "oaep_hash", "the OAEP hash must be SHA-256 or SHA-1")
	}
	next := Transfer{OAEPHash: to.OAEPHash, KeyCheckValues: t.KeyCheckValues}
	for _, k := range []struct {
		label string
		from  []byte
		to    *[]byte
	}{{LabelMaster, t.Master, &next.Master}, {LabelWrapPrivate, t.WrapPrivate, &next.WrapPrivate}, {LabelWrapSecret, t.WrapSecret, &next.WrapSecret}} {
		clearKey, err := rsa.DecryptOAEP(importOAEP[from].host.New(), nil, key, k.from, nil)
		if err != nil {
			return Transfer{}, fault.Wrap(fault.DecryptFailed, op, "key "+k.label+" is corrupt or was wrapped under a different key", err)
		}
		*k.to, err = importOAEP[into].encrypt(pub, clearKey, nil)
		clear(clearKey)
		if err != nil {
			return Transfer{}, fmt.Errorf("wrap %s: %w", k.label, err)
		}
	}
	return next, nil
}
