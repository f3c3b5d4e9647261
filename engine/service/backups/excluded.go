package backups

import (
	"context"
	"fmt"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/deadline"
	"cryptoserve/engine/usecase"
)

// Values of ExcludedKey.State.
const (
	KeyVerified  = "verified"  // a test operation on this node succeeded
	KeyMissing   = "missing"   // this node's HSM or key store does not hold the key, or holds another in its place
	KeyUnchecked = "unchecked" // the test operation could not be completed
)

// ExcludedKey is a resident or adopted key version. A backup contains its record, but not its private or secret key.
type ExcludedKey struct {
	Tenant, Key, KeyID string // Tenant is the tenant's name
	Version            uint32
	// Label is set for a resident key. Store and URI are set for an adopted key.
	Label, Store, URI string
	// State and Problem are the result of testing the key on this node. They are empty if no test was requested.
	State, Problem string
}

// String describes the key and the result of its test in one line.
func (k ExcludedKey) String() string {
	place := "resident key " + k.Label
	if k.Store != "" {
		place = "adopted key " + k.URI + " in key store " + k.Store
	}
	text := fmt.Sprintf("tenant %s, key %s, version %d (%s)", k.Tenant, k.Key, k.Version, place)
	for _, part := range []string{k.State, k.Problem} {
		if part != "" {
			text += ": " + part
		}
	}
	return text
}

func excludedKey(tv keys.TenantVersion, visible func(tenant string) bool) ExcludedKey {
	v := tv.Version
	k := ExcludedKey{Tenant: tv.TenantName, Key: v.KeyName, KeyID: v.ID, Version: v.Number}
	if !visible(v.Tenant) {
		k.Key, k.KeyID = entity.Withheld, usecase.WithholdIDNames(v.ID)
	}
	if adopted, ok := keys.ParseAdopted(v.Wrapped); ok {
		k.Store, k.URI = adopted.Store, adopted.URI
	} else {
		k.Label = keys.ResidentLabel(v.Wrapped)
	}
	return k
}

// ExcludedKeys lists the current key versions that backups do not contain, with the names that the reader may
// see. It does not test them.
func (s *Service) ExcludedKeys(reader *rbac.Subject) (list []ExcludedKey) {
	visible := s.base.NameFilter(&usecase.Call{Subject: reader})
	for _, v := range s.store.View().HSMOnlyVersions() {
		list = append(list, excludedKey(v, visible))
	}
	return list
}

// keyTestTimeout limits the test operation on one excluded key.
const keyTestTimeout = 30 * time.Second

// testExcludedKeys lists the key versions that a backup does not contain, and tests each on this node. A failed test is
// only reported: it must not prevent restoring everything else.
func (s *Service) testExcludedKeys(
	ctx context.Context, state LoadedState, visible func(tenant string) bool,
) (list []ExcludedKey) {
	// Skip the remaining keys of a store that is unavailable, so that one that hangs costs only one timeout. The node's
	// own HSM is the store "".
	unavailable := map[string]error{}
	for _, v := range state.HSMOnlyVersions() {
		k := excludedKey(v, visible)
		err := unavailable[k.Store]
		if err == nil {
			limited, cancel := context.WithTimeout(ctx, keyTestTimeout)
			err = s.checkKey(limited, v.TenantName, v.Version)
			cancel()
			deadline.Renew(ctx)
		}
		switch kind := fault.Of(err); {
		case err == nil:
			k.State = KeyVerified
		case kind == fault.KeyState || kind == fault.NotFound:
			k.State, k.Problem = KeyMissing, nodes.ErrorDetail(err)
		default:
			k.State, k.Problem = KeyUnchecked, nodes.ErrorDetail(err)
			if kind.Retryable() {
				unavailable[k.Store] = err
			}
		}
		list = append(list, k)
	}
	return list
}
