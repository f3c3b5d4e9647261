package transit

import (
	"context"
	"iter"
	"slices"
	"strings"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// KeyInfo describes a transit key and its versions.
type KeyInfo struct {
	keyref.TransitKey

	// Type is a entity.TransitType. For a native key that no such type describes, it is the lowercase name of the
	// key's algorithm.
	Type            string
	Encrypts, Signs bool
	Imported        bool // some version was imported
	// Versions lists the versions from Minimum on, oldest first, except those that are destroyed or scheduled for
	// destruction.
	Versions []*keys.Version
	// Oldest is the number of the first version if an import started above 1, and otherwise 0.
	Oldest uint32
	// Available is like Oldest, but also skips the leading versions below Minimum that were trimmed or destroyed.
	Available uint32
	Warnings  []string
	// DerivedPublic maps version IDs to the public keys for the derivation context of ReadDerivedKey.
	DerivedPublic map[string][]byte

	active uint32
}

// Latest returns the number of the version that protects new data. After a restore, newer versions may exist.
func (i *KeyInfo) Latest() uint32 { return i.active }

func transitKeyInfo(tenant usecase.TenantView, k keyref.TransitKey) KeyInfo {
	info := KeyInfo{
		TransitKey: k, Type: transitTypeOf(k), Encrypts: k.EncryptionAlgorithm() != "",
		Signs: k.NamedKey != nil && k.NamedKey.Purpose == keys.PurposeSign,
	}
	startsWithImport := false
	for v := range tenant.VersionsBelow(k.Context.Name, k.KeyName(), 0) {
		startsWithImport = v.Imported
		info.Imported, info.Oldest = info.Imported || v.Imported, v.Number
		if v.Number >= k.Minimum() || v.State != keys.Destroyed && v.DestroyAt == 0 {
			info.Available = v.Number
		}
		if v.ID == k.ActiveKey() {
			info.active = v.Number
		}
		if v.Number >= k.Minimum() && v.State != keys.Destroyed && v.DestroyAt == 0 {
			info.Versions = append(info.Versions, v)
		}
	}
	slices.Reverse(info.Versions)

	hadNoEarlierVersion := info.Oldest == 1 || !startsWithImport // a generated key may have skipped numbers
	if hadNoEarlierVersion && info.Available == info.Oldest {
		info.Available = 0
	}
	if hadNoEarlierVersion {
		info.Oldest = 0
	}
	return info
}

// nativeTransitTypes maps native algorithms to the transit type that clients expect for keys of the same kind.
var nativeTransitTypes = map[algs.Name]entity.TransitType{
	algs.RSAPSS2048: entity.TransitRSA2048, algs.RSAPKCS12048: entity.TransitRSA2048, algs.RSAOAEP2048: entity.TransitRSA2048,
	algs.RSAPSS3072: entity.TransitRSA3072, algs.RSAPKCS13072: entity.TransitRSA3072, algs.RSAOAEP3072: entity.TransitRSA3072,
	algs.RSAPSS4096: entity.TransitRSA4096, algs.RSAPKCS14096: entity.TransitRSA4096, algs.RSAOAEP4096: entity.TransitRSA4096,
	algs.HMACSHA384: entity.TransitHMAC, algs.HMACSHA512: entity.TransitHMAC, algs.HMACSHA3_256: entity.TransitHMAC,
	algs.HMACSHA3_384: entity.TransitHMAC, algs.HMACSHA3_512: entity.TransitHMAC,
}

func transitTypeOf(k keyref.TransitKey) string {
	for _, t := range entity.TransitTypes() {
		if t.Algorithm() == k.Algorithm() || t == nativeTransitTypes[k.Algorithm()] {
			return string(t)
		}
	}
	return strings.ToLower(string(k.Algorithm()))
}

// ReadKey describes a key to an application that has any grant for it. It returns ErrNoKey if the key does
// not exist or was deleted.
func (s *Service) ReadKey(ctx context.Context, c *usecase.Call, name string) (KeyInfo, error) {
	return s.ReadDerivedKey(ctx, c, name, nil)
}

// ReadDerivedKey is like ReadKey. For a derived signing key, it also returns the public keys of a
// derivation context, which requires the permission to verify.
func (s *Service) ReadDerivedKey(ctx context.Context, c *usecase.Call, name string, derivation []byte) (KeyInfo, error) {
	r := c.Begin(rbac.ReadTransitKey)
	r.Resource = name
	var info KeyInfo
	err := s.base.RetryIfChanged(ctx, c, &r, func() error {
		target := s.transitTarget(c, rbac.ReadTransitKey, name)
		app, tenant, err := s.base.AuthorizeApplication(c, rbac.ReadTransitKey, target)
		if err != nil {
			return err
		}
		k, err := transitKeyIn(c, rbac.ReadTransitKey, tenant, target, name)
		if err != nil {
			return err
		}
		if k.Context == nil || k.Context.TransitDeleted() {
			return ErrNoKey
		}
		if err := usecase.CheckKeyCoverage(c.Subject, app, rbac.ReadTransitKey, k.NamedKey); err != nil {
			return err
		}

		r.Context, r.KeyID, info = k.Context.Name, k.ActiveKey(), transitKeyInfo(tenant, k)
		return s.derivePublicKeys(ctx, c, &info, derivation)
	})
	if err := s.base.Finish(c, &r, err); err != nil {
		return KeyInfo{}, s.explainMissing(c, name, err)
	}
	return info, nil
}

// ListKeys lists the names of the keys for which an application has any grant, sorted by name.
func (s *Service) ListKeys(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[string], error) {
	r := c.Begin(rbac.ListTransitKeys)
	app, tenant, err := s.base.AuthorizeApplication(c, rbac.ListTransitKeys, entity.Target{})
	if err := s.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	subject := c.Subject
	return func(yield func(string, string) bool) {
		deleted := tenant.DeletedTransitKeys()
		for name := range transitNames(tenant, app, part) {
			context, grantee := grantScope(tenant, app, name)
			visible := !deleted[context] && rbac.ApplicationMay(subject, grantee, rbac.ReadTransitKey, context)
			if visible && !yield(name, name) {
				return
			}
		}
	}, nil
}

// grantScope returns the context and the grants that apply to the name of a context or named key. It reads the record of
// a context only for a named key, because a tenant can have very many.
func grantScope(tenant usecase.TenantView, app *entity.Application, name string) (context string, grantee *entity.Application) {
	if tenant.NamedKey(name) == nil {
		return name, app
	}

	k := keyref.FindTransitKey(tenant, name)
	return k.Context.Name, k.Grantee(app)
}

// transitNames iterates over the sorted names of the contexts and named keys that app might see, without duplicates.
func transitNames(tenant usecase.TenantView, app *entity.Application, part usecase.Range) iter.Seq[string] {
	return func(yield func(string) bool) {
		next, stop := iter.Pull(tenant.NamedKeyCandidates(app, part))
		defer stop()
		o, more := next()
		for name := range tenant.ContextNamesGrantedTo(app, part) {
			for ; more && o.Name <= name; o, more = next() {
				if o.Name != name && !yield(o.Name) {
					return
				}
			}
			if !yield(name) {
				return
			}
		}
		for more && yield(o.Name) {
			o, more = next()
		}
	}
}
