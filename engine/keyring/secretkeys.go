package keyring

import (
	"context"
	"strconv"

	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/sensitive"
)

// secretsHSM serves the keys that encrypt a tenant's stored secrets from the data key cache. Reading a secret therefore
// needs no HSM call in the steady state, but still fails once the HSM has been down for longer than the grace period.
type secretsHSM struct {
	derive.HSM
	cache  *keyCache[sensitive.Bytes]
	tenant string
}

// SecretsHSM returns the source of the keys that encrypt a tenant's stored secrets.
func (s *Service) SecretsHSM(tenant string) derive.HSM { return secretsHSM{s.hsm, s.deks, tenant} }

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

// ResealHSM returns the HSM with which a stored key or secret is re-encrypted.
func (s *Service) ResealHSM(k command.ResealedKey) derive.HSM {
	if k.Of == command.InSecret {
		return s.SecretsHSM(k.Tenant)
	}
	return s.hsm
}
