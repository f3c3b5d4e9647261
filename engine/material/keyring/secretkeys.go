package keyring

import (
	"context"
	"strconv"

	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sensitive"
)

// secretsHSM serves the keys that encrypt a tenant's stored secrets from the data key cache. Reading a secret therefore
// needs no HSM call in the steady state, but still fails once the HSM has been down for longer than the grace period.
type secretsHSM struct {
	derive.HSM
	cache  *keyCache[sensitive.Bytes]
	tenant string
}

// ExpandWith returns a copy of the cached key, because the caller zeroizes it.
func (h secretsHSM) ExpandWith(ctx context.Context, generation uint32, info []byte, n int) (sensitive.Bytes, error) {
	id := strconv.FormatUint(uint64(generation), 10) + " " + string(info)
	cached, err := h.cache.get(ctx, id, keyOwner{tenant: h.tenant, secrets: true}, func(ctx context.Context) (sensitive.Bytes, error) {
		return h.HSM.ExpandWith(ctx, generation, info, n)
	})
	if err != nil {
		return sensitive.Bytes{}, err
	}
	defer cached.Release()
	return sensitive.Copy(cached.Key.Reveal()), nil
}

// SealSecret encrypts the value of a secret version whose identifying fields are set.
func (s *Service) SealSecret(ctx context.Context, v *entity.SecretVersion, value []byte) ([]byte, error) {
	return derive.Seal(ctx, s.hsmFor(v), derive.SecretOwner(v), value)
}

// UnsealSecret returns the value of a secret version.
func (s *Service) UnsealSecret(ctx context.Context, v *entity.SecretVersion) (sensitive.Bytes, error) {
	return derive.Unseal(ctx, s.hsmFor(v), derive.SecretOwner(v), v.Sealed)
}

// hsmFor returns the source of the key that encrypts a record's private key or secret.
func (s *Service) hsmFor(record any) derive.HSM {
	if v, ok := record.(*entity.SecretVersion); ok {
		return secretsHSM{s.hsm, s.deks, v.Tenant}
	}
	return s.hsm
}
