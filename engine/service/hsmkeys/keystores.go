package hsmkeys

import (
	"context"
	"slices"

	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// KeyStores is the engine's interface to the key stores: HSM partitions that hold key pairs of other applications. It
// does not check tenants. Public keys are DER SubjectPublicKeyInfo.
type KeyStores interface {
	// Status lists the configured stores without calling them. The names and tenants do not change.
	Status() []StoreStatus
	List(ctx context.Context, store string) ([]keys.StoreKey, error)
	// Find returns the only key pair that uri selects, or an error if it cannot be adopted.
	Find(ctx context.Context, store, uri string) (keys.StoreKey, error)
	// Check verifies with a test operation that the store holds the private key.
	Check(ctx context.Context, k keys.AdoptedKey, name algs.Name, public []byte) error
	// SignDigest and DecryptOAEP are like the keyring.HSM methods of the same names.
	SignDigest(
		ctx context.Context, k keys.AdoptedKey, name algs.Name, public []byte, hash algs.Name,
		padding signature.Padding, digest []byte,
	) ([]byte, error)
	DecryptOAEP(
		ctx context.Context, k keys.AdoptedKey, name algs.Name, public, ciphertext, label []byte,
	) ([]byte, error)
}

// StoreStatus is the configuration and state of a key store on this node.
type StoreStatus struct {
	Name    string
	Tenants []string // names of the tenants that may use the store
	Err     error    // why the store is unavailable, or nil
}

// storeCalls is the maximum number of concurrent calls to one key store. Further callers are scheduled fairly.
const storeCalls = 32

// keyStore is a configured key store. Each has its own queue, so a store that hangs delays only its own keys.
type keyStore struct {
	tenants []string
	queue   *quota.Queue
}

// storeSet holds this node's key stores.
type storeSet struct {
	KeyStores // nil if no store is configured

	byName map[string]keyStore
}

func newStoreSet(stores KeyStores) storeSet {
	set := storeSet{KeyStores: stores, byName: map[string]keyStore{}}
	for _, s := range set.status() {
		set.byName[s.Name] = keyStore{s.Tenants, quota.NewQueue(quota.HSMWork(), 0, storeCalls)}
	}
	return set
}

func (s storeSet) status() []StoreStatus {
	if s.KeyStores == nil {
		return nil
	}
	return s.Status()
}

// allows reports whether a store exists and lists the named tenant.
func (s storeSet) allows(store, tenantName string) bool {
	return slices.Contains(s.byName[store].tenants, tenantName)
}

// callStore calls the work function once the store's queue has a free slot. The store must exist.
func callStore[T any](ctx context.Context, s storeSet, store string, work func() (T, error)) (out T, err error) {
	end, err := usecase.AwaitTurn(ctx, s.byName[store].queue)
	if err != nil {
		return out, err
	}
	defer end()
	return work()
}

// causeStoreNotAllowed is the audit cause for an adopted key whose store this node does not offer to its tenant.
const causeStoreNotAllowed fault.Cause = "store-not-allowed"

// locateAdopted returns the location and SubjectPublicKeyInfo of an adopted version, provided that the named tenant may
// still use its store.
func (s *Service) locateAdopted(tenantName string, v *keys.Version) (k keys.AdoptedKey, spki []byte, err error) {
	k, ok := keys.ParseAdopted(v.Wrapped)
	if !ok {
		return k, nil, fault.New(fault.Internal, OpAdopt, "the reference to the adopted key is invalid")
	}
	if !s.stores.allows(k.Store, tenantName) {
		return k, nil, fault.Wrap(fault.KeyState, OpAdopt, "key store "+k.Store+" is not configured for tenant "+
			tenantName+" on this node; an operator must add it to hsm.stores", causeStoreNotAllowed)
	}
	if spki, err = keyenc.MarshalSPKI(v.Algorithm, v.Public); err != nil {
		return k, nil, fault.Wrap(fault.Internal, OpAdopt, "", err)
	}
	return k, spki, nil
}

// tenantName returns the name of a tenant, or its ID if the tenant does not exist.
func (s *Service) tenantName(id string) string {
	if t := s.store.View().Tenant(id).Record(); t != nil {
		return t.Name
	}
	return id
}

// checkAdopted verifies an adopted version of the named tenant on this node with a test operation.
func (s *Service) checkAdopted(ctx context.Context, tenantName string, v *keys.Version) error {
	k, spki, err := s.locateAdopted(tenantName, v)
	if err != nil {
		return err
	}
	return s.stores.Check(ctx, k, v.Algorithm, spki)
}

// SignAdopted signs a digest with an adopted version.
func (s *Service) SignAdopted(
	ctx context.Context, v *keys.Version, hash algs.Name, padding signature.Padding, digest []byte,
) ([]byte, error) {
	k, spki, err := s.locateAdopted(s.tenantName(v.Tenant), v)
	if err != nil {
		return nil, err
	}
	return callStore(ctx, s.stores, k.Store, func() ([]byte, error) {
		return s.stores.SignDigest(ctx, k, v.Algorithm, spki, hash, padding, digest)
	})
}

// DecryptAdopted decrypts an RSA-OAEP ciphertext with an adopted version.
func (s *Service) DecryptAdopted(ctx context.Context, v *keys.Version, ciphertext, label []byte) ([]byte, error) {
	k, spki, err := s.locateAdopted(s.tenantName(v.Tenant), v)
	if err != nil {
		return nil, err
	}
	return callStore(ctx, s.stores, k.Store, func() ([]byte, error) {
		return s.stores.DecryptOAEP(ctx, k, v.Algorithm, spki, ciphertext, label)
	})
}

// StoreAllows reports whether a key store exists and lists the named tenant.
func (s *Service) StoreAllows(store, tenantName string) bool {
	return s.stores.allows(store, tenantName)
}

// FindInStore returns the key that a PKCS#11 URI selects in a key store.
func (s *Service) FindInStore(ctx context.Context, store, uri string) (keys.StoreKey, error) {
	return callStore(ctx, s.stores, store, func() (keys.StoreKey, error) { return s.stores.Find(ctx, store, uri) })
}

// OpAdopt is the operation in errors about key stores.
const OpAdopt = "engine.adopt"
