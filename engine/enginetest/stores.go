package enginetest

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"slices"
	"strings"
	"sync"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/hsmkeys"
	"cryptoserve/engine/service/users"
)

// StoreName is the name of the only store in Stores.
const StoreName = "pki"

// Stores is an in-memory key store for one tenant. It has a P-256 key pair for every label, and lists the one
// with the label "ca". The zero value is ready to use.
type Stores struct {
	Tenant string // name of the tenant that may use the store, if not the default tenant

	mu      sync.Mutex
	salt    string
	failure error
}

// ReplaceKeys replaces every key pair under its label.
func (s *Stores) ReplaceKeys() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.salt += "x"
}

// Fail makes every call return err, or succeed again if err is nil.
func (s *Stores) Fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}

// key returns the key pair that a URI selects. If public is not nil, the key pair must match it.
func (s *Stores) key(uri string, public []byte) (*ecdsa.PrivateKey, []byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure != nil {
		return nil, nil, s.failure
	}
	seed := sha256.Sum256([]byte(uri + s.salt))
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), seed[:])
	if err != nil {
		return nil, nil, err
	}
	spki, err := x509.MarshalPKIXPublicKey(key.Public())
	if err == nil && public != nil && !slices.Equal(public, spki) {
		err = fault.New(fault.KeyState, "enginetest", "the key pair was replaced")
	}
	return key, spki, err
}

// Status implements hsmkeys.KeyStores.
func (s *Stores) Status() []hsmkeys.StoreStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []hsmkeys.StoreStatus{{Name: StoreName, Tenants: []string{cmp.Or(s.Tenant, users.DefaultTenant)}, Err: s.failure}}
}

// List implements hsmkeys.KeyStores.
func (s *Stores) List(ctx context.Context, store string) ([]keys.StoreKey, error) {
	k, err := s.Find(ctx, store, "pkcs11:object=ca")
	return []keys.StoreKey{k}, err
}

// Find implements hsmkeys.KeyStores.
func (s *Stores) Find(_ context.Context, _, uri string) (keys.StoreKey, error) {
	_, spki, err := s.key(uri, nil)
	return keys.StoreKey{
		Label: strings.TrimPrefix(uri, "pkcs11:object="), URI: uri, Type: "EC P-256", Public: spki,
		Algorithms: []algs.Name{algs.ECDSAP256}, Local: true,
	}, err
}

// Check implements hsmkeys.KeyStores.
func (s *Stores) Check(_ context.Context, k keys.AdoptedKey, _ algs.Name, public []byte) error {
	_, _, err := s.key(k.URI, public)
	return err
}

// SignDigest implements hsmkeys.KeyStores.
func (s *Stores) SignDigest(
	_ context.Context, k keys.AdoptedKey, _ algs.Name, public []byte, _ algs.Name, _ signature.Padding, digest []byte,
) ([]byte, error) {
	key, _, err := s.key(k.URI, public)
	if err != nil {
		return nil, err
	}
	r, sig, err := ecdsa.Sign(rand.Reader, key, digest)
	if err != nil {
		return nil, err
	}
	return slices.Concat(r.FillBytes(make([]byte, 32)), sig.FillBytes(make([]byte, 32))), nil
}

// DecryptOAEP implements hsmkeys.KeyStores. It always fails, because the store has no RSA keys.
func (*Stores) DecryptOAEP(context.Context, keys.AdoptedKey, algs.Name, []byte, []byte, []byte) ([]byte, error) {
	return nil, fault.New(fault.KeyState, "enginetest", "the key pair is not an RSA key")
}
