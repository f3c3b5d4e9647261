package incidents_test

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/material/keyuse"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/incidents"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/service/signingobjects"
	"cryptoserve/engine/service/transit"
)

var rejections = []fault.Kind{fault.Forbidden, fault.Conflict, fault.NotFound, fault.Malformed, fault.AlgorithmDisallowed}

// allowedRequests sends every kind of request for a context or key, in both APIs, and returns the permissions that
// worked. Some requests have invalid data, which is detected only after the grant and the key's type were accepted.
func allowedRequests(w *testbed.Fixture, app *entity.Application, q incidents.AccessQuery, inTransit bool) (allowed []string) {
	w.App = app
	ctx, e, name := w.T.Context(), w.Engine, q.Context+q.Key
	try := func(permission string) func(any, error) {
		return func(_ any, err error) {
			switch kind := fault.Of(err); {
			case err == nil, kind == fault.DecryptFailed,
				kind == fault.Malformed && (permission == "agree" || permission == "decapsulate" || permission == "certify") &&
					!strings.Contains(err.Error(), "RSA, ECDSA"):
				allowed = append(allowed, permission)
			case !slices.Contains(rejections, kind):
				w.T.Errorf("%s with %s: %v", permission, name, err)
			}
		}
	}
	data, version := make([]byte, 32), keyuse.VersionRef{Key: name}
	if q.Key == "" {
		try("encrypt")(e.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: name, Plaintext: data}))
		try("decrypt")(w.Decrypt(name, data, ""))
		nonce := []byte(rand.Text()[:16])
		try("manage-signing")(e.SigningObjects.CreateSigningKey(ctx, w.Call(), signingobjects.KeySpec{
			Context: name, Algorithm: "Ed25519", Protection: keys.Host, Nonce: nonce,
		}))
	} else {
		mac, sign := keyops.MACRequest{Key: name}, keyops.SignRequest{Key: name}
		try("encrypt")(e.KeyOps.KeyEncrypt(ctx, w.Call(), &keyops.KeyEncryptRequest{Key: name, Plaintext: data}))
		try("decrypt")(e.KeyOps.KeyDecrypt(ctx, w.Call(), &keyops.KeyDecryptRequest{Key: name, Ciphertext: data}))
		try("sign")(e.KeyOps.Sign(ctx, w.Call(), &sign))
		try("verify")(e.KeyOps.Verify(ctx, w.Call(), &keyops.VerifyRequest{SignRequest: sign, Signature: data}))
		try("mac")(e.KeyOps.MAC(ctx, w.Call(), &mac))
		try("verify")(e.KeyOps.VerifyMAC(ctx, w.Call(), &keyops.MACVerifyRequest{MACRequest: mac, MAC: data}))
		try("encapsulate")(e.KeyOps.Encapsulate(ctx, w.Call(), name))
		try("decapsulate")(e.KeyOps.Decapsulate(ctx, w.Call(), version, data))
		try("agree")(e.KeyOps.Agree(ctx, w.Call(), &keyops.AgreeRequest{VersionRef: version}))
		try("certify")(e.SigningObjects.StoreCertificateChain(ctx, w.Call(), name, ""))
		private := w.Store.View().Tenant(w.Tenant).NamedKey(name).ActiveKey + ".private"
		try("manage-signing")(e.SigningObjects.LabelSigningObject(ctx, w.Call(), private, new(name), nil))
	}
	if inTransit {
		text := []byte("vault:v1:" + strings.Repeat("A", 43) + "=")
		try("encrypt")(w.TransitEncrypt(transit.Request{Key: name, Data: data, Context: data}))
		try("decrypt")(w.TransitDecrypt(transit.Request{Key: name, Data: text, Context: data}))
		try("sign")(e.Transit.Sign(ctx, w.Call(), &transit.SignRequest{Key: name, Context: data}))
		try("verify")(e.Transit.Verify(ctx, w.Call(), &transit.SignRequest{Key: name, Context: data}, text))
		try("mac")(e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: name}))
		try("verify")(e.Transit.VerifyHMAC(ctx, w.Call(), &transit.HMACRequest{Key: name}, text))
	}
	try("manage")(e.Transit.ConfigureKey(ctx, w.Call(), name, transit.KeyConfig{DeletionAllowed: new(true)}))
	slices.Sort(allowed)
	return slices.Compact(allowed)
}

// The cases come from the lists of purposes and transit types, so a new one is either tested or fails the test.
func TestListedPermissionsAreThoseOfRequests(t *testing.T) {
	t.Parallel()
	w, ctx := testbed.NewTransitKeyFixture(t), t.Context()
	manager := w.App
	check := func(context string, queries func(signer *entity.Application) []incidents.AccessQuery) {
		apps := []*entity.Application{manager}
		for name, spec := range map[string]applications.ApplicationSpec{
			"encrypter": {Grants: []entity.Grant{{Context: context, Encrypt: true}}},
			"decrypter": {Grants: []entity.Grant{{Context: context, Decrypt: true}}},
			"signer":    {SigningGrants: []entity.SigningGrant{{Context: context, MaxKeys: 5}}},
		} {
			spec.Name = name + "-" + context
			app, err := w.Engine.Applications.CreateApplication(ctx, w.Owner(), spec)
			w.Check(err)
			if apps = append(apps, app); name == "signer" {
				apps[0], apps[len(apps)-1] = app, apps[0]
			}
		}
		for _, q := range queries(apps[0]) {
			review, err := w.Engine.Incidents.ReviewAccess(ctx, w.Owner(), q)
			w.Check(err)
			for _, app := range apps {
				var listed []string
				if i := slices.IndexFunc(review.Entries, func(e incidents.AccessEntry) bool { return e.ID == app.ID }); i >= 0 {
					listed = slices.Sorted(slices.Values(review.Entries[i].Permissions))
				}
				// In the Vault-compatible API, the name of a key pair's context means the key pair.
				inTransit := q.Key != "" || w.Store.View().Tenant(w.Tenant).NamedKey(context) == nil
				if got := allowedRequests(w, app, q, inTransit); !slices.Equal(listed, got) {
					t.Errorf("%s%s lists %v for %s, but requests get %v", q.Context, q.Key, listed, app.Name, got)
				}
			}
		}
	}

	types := []entity.TransitKey{{Type: entity.TransitAES256, Derived: true}, {Type: entity.TransitEd25519, Derived: true}}
	for _, kind := range entity.TransitTypes() {
		if !testbed.SlowToGenerate(kind.Algorithm()) {
			types = append(types, entity.TransitKey{Type: kind})
		}
	}
	for i, k := range types {
		name := "t-" + string(rune('a'+i)) + "-" + string(k.Type)
		if w.App = manager; k.Type == entity.TransitRSA2048 {
			w.StoreTransitKey(name, k, w.KnownPair(algs.RSA2048))
		} else {
			w.CreateTransitKey(transit.KeySpec{Name: name, Type: k.Type, Derived: k.Derived})
		}
		check(name, func(*entity.Application) []incidents.AccessQuery {
			if k.Type.Symmetric() {
				return []incidents.AccessQuery{{Context: name}}
			}
			return []incidents.AccessQuery{{Context: name}, {Key: name}}
		})
	}

	examples := map[keys.Purpose]map[algs.Name]keys.Protection{
		keys.PurposeSign:    {algs.Ed25519: keys.Host, algs.MLDSA44: keys.Host, algs.ECDSAP256: keys.HSM},
		keys.PurposeMAC:     {algs.HMACSHA256: keys.Host},
		keys.PurposeKEM:     {algs.MLKEM768: keys.Host},
		keys.PurposeAgree:   {algs.X25519: keys.Host, algs.ECDHP256: keys.HSM},
		keys.PurposeEncrypt: {algs.ECIESP256: keys.Host, algs.AES256GCM: keys.HSM},
	}
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "t-native"})
	check("t-native", func(signer *entity.Application) []incidents.AccessQuery {
		pair, err := w.Engine.SigningObjects.CreateSigningKey(ctx, w.ApplicationCall(signer), signingobjects.KeySpec{
			Context: "t-native", Algorithm: "ECDSA-P256", Nonce: make([]byte, 16),
		})
		w.Check(err)
		queries := []incidents.AccessQuery{{Context: "t-native"}, {Key: pair.Private.Key.Name}}
		for p := keys.PurposeSign; p.String() != keys.PurposeUnknown.String(); p++ {
			if len(examples[p]) == 0 {
				t.Errorf("add an algorithm with the purpose %s to this test", p)
			}
			for algorithm, protection := range examples[p] {
				name := testbed.KeyName(algorithm, protection)
				w.Check(testbed.Second(w.Engine.NamedKeys.CreateKey(ctx, w.Owner(), namedkeys.KeySpec{
					Name: name, Context: "t-native", Algorithm: string(algorithm), Protection: protection,
				})))
				queries = append(queries, incidents.AccessQuery{Key: name})
			}
		}
		return queries
	})
}
