package hsmops

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/hsm"
)

// Stores holds the key stores of hsm.stores and routes calls to them by name. The caller checks that the tenant may use
// the store. Stores is safe for concurrent use.
type Stores struct {
	stores  map[string]*hsm.Store
	tenants map[string][]string
}

// OpenStores starts to connect to every configured store, and does not wait for any. blocked is hsm.Config.Blocked.
func OpenStores(c config.HSMConfig, blocked func(time.Duration) bool, log *slog.Logger) (*Stores, error) {
	s := &Stores{stores: map[string]*hsm.Store{}, tenants: map[string][]string{}}
	for _, store := range c.Stores {
		client, err := c.StoreClientConfig(store)
		if err != nil {
			_ = s.Close() // never fails
			return nil, err
		}
		client.HSM.Blocked = blocked
		client.HSM.Log = log.With("part", "hsm")
		s.stores[store.Name], s.tenants[store.Name] = hsm.OpenStore(client), store.Tenants
	}
	return s, nil
}

// Close stops the helper process of every store. It always returns nil.
func (s *Stores) Close() error {
	var closing sync.WaitGroup
	for _, store := range s.stores {
		closing.Go(store.Close)
	}
	closing.Wait()
	return nil
}

// Names returns the names of the stores, sorted.
func (s *Stores) Names() []string { return slices.Sorted(maps.Keys(s.stores)) }

// Tenants returns the names of the tenants that may use a store, or nil if the store is not configured.
func (s *Stores) Tenants(store string) []string { return s.tenants[store] }

// States returns the health of each store, sorted by name. It makes no HSM calls.
func (s *Stores) States() (states []hsm.StoreState) {
	for _, name := range s.Names() {
		states = append(states, s.stores[name].State())
	}
	return states
}

// named returns a store, or an error of the given kind if it is not configured.
func (s *Stores) named(name string, kind fault.Kind) (*hsm.Store, error) {
	if store := s.stores[name]; store != nil {
		return store, nil
	}
	return nil, fault.New(kind, "hsmops.Stores",
		fmt.Sprintf("store %q is not configured on this node; add it to hsm.stores and restart the node", name))
}

// List calls hsm.Store.List.
func (s *Stores) List(ctx context.Context, name string) ([]hsm.StoredKey, error) {
	store, err := s.named(name, fault.NotFound)
	if err != nil {
		return nil, err
	}
	return store.List(ctx)
}

// Find calls hsm.Store.Find.
func (s *Stores) Find(ctx context.Context, name, uri string) (hsm.StoredKey, error) {
	store, err := s.named(name, fault.NotFound)
	if err != nil {
		return hsm.StoredKey{}, err
	}
	return store.Find(ctx, uri)
}

// Check calls hsm.Store.Check.
func (s *Stores) Check(ctx context.Context, k keys.AdoptedKey, name algs.Name, public []byte) error {
	store, err := s.named(k.Store, fault.HSMUnavailable)
	if err != nil {
		return err
	}
	return store.Check(ctx, k.URI, name, public)
}

// SignDigest calls hsm.Store.SignDigest.
func (s *Stores) SignDigest(ctx context.Context, k keys.AdoptedKey, name algs.Name, public []byte, hash algs.Name,
	padding signature.Padding, digest []byte) ([]byte, error) {
	store, err := s.named(k.Store, fault.HSMUnavailable)
	if err != nil {
		return nil, err
	}
	return store.SignDigest(ctx, k.URI, name, public, hash, padding, digest)
}

// DecryptOAEP calls hsm.Store.DecryptOAEP.
func (s *Stores) DecryptOAEP(ctx context.Context, k keys.AdoptedKey, name algs.Name, public, ciphertext, label []byte) (
	[]byte, error) {
	store, err := s.named(k.Store, fault.HSMUnavailable)
	if err != nil {
		return nil, err
	}
	return store.DecryptOAEP(ctx, k.URI, name, public, ciphertext, label)
}
