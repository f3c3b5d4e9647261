package transit_test

import (
	"bytes"
	"crypto"
	"crypto/hmac"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/transitcipher"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/keyops"
	"cryptoserve/engine/service/policies"
	"cryptoserve/engine/service/transit"
)

func TestTransitSignatures(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e, message := t.Context(), w.Engine, []byte("m")
	for _, kind := range []entity.TransitType{entity.TransitEd25519, entity.TransitECDSAP521, entity.TransitRSA2048} {
		w.StoreTransitKey("t-"+string(kind), entity.TransitKey{Type: kind}, w.KnownPair(kind.Algorithm()), w.KnownPair(kind.Algorithm()))
	}
	digest := sha256.Sum256(message)
	for _, c := range []struct {
		in        transit.SignRequest
		algorithm algs.Name
		want      signature.Options
	}{
		{transit.SignRequest{Key: "t-ed25519", Hash: algs.SHA512, Padding: signature.PaddingPSS}, algs.Ed25519, signature.Options{}},
		{transit.SignRequest{Key: "t-ecdsa-p521", Padding: signature.PaddingPKCS1}, algs.ECDSAP521, signature.Options{Hash: algs.SHA256}},
		{transit.SignRequest{Key: "t-ecdsa-p521", Hash: algs.SHA512, JWS: true}, algs.ECDSAP521, signature.Options{Format: signature.FormatRaw}},
		{transit.SignRequest{Key: "t-rsa-2048", Version: 2, JWS: true}, algs.RSA2048, signature.Options{}},
		{transit.SignRequest{Key: "t-rsa-2048", Padding: signature.PaddingPKCS1, Prehashed: true}, algs.RSA2048, signature.Options{Padding: signature.PaddingPKCS1}},
		{in: transit.SignRequest{Key: w.NewKey(algs.ECDSAP384, keys.HSM)}},
	} {
		in, encoding := &c.in, transitcipher.Standard
		if in.Input = message; in.Prehashed {
			in.Input = digest[:]
		}
		if in.JWS {
			encoding = transitcipher.JWS
		}
		out, err := e.Transit.Sign(ctx, w.Call(), in)
		w.Check(err)
		if c.algorithm != "" {
			public, err := signature.ParsePublic(c.algorithm, w.KnownPair(c.algorithm).Public)
			w.Check(err)
			version, signed, err := encoding.Parse(out.Data)
			if err := errors.Join(err, public.Verify(message, signed, c.want)); err != nil || version != 2 {
				t.Errorf("%+v: got %s, %v, want a valid signature by version 2", in, out.Data, err)
			}
		}
		for _, want := range []bool{true, false} {
			if got, err := e.Transit.Verify(ctx, w.Call(), in, out.Data); err != nil || got.Valid != want {
				t.Errorf("%+v: got %+v, %v, want Valid = %v", in, got, err, want)
			}
			in.Input = make([]byte, 32)
		}
	}

	private, err := x509.ParsePKCS1PrivateKey(w.KnownPair(algs.RSA2048).Key)
	w.Check(err)
	signed, err := rsa.SignPSS(rand.Reader, private, crypto.SHA256, digest[:], nil) // the longest salt
	w.Check(err)
	verify := func(text []byte) (keyops.VerifyResult, error) {
		return e.Transit.Verify(ctx, w.Call(), &transit.SignRequest{Key: "t-rsa-2048", Input: message}, text)
	}
	old := transitcipher.Standard.Append(nil, 1, signed)
	if got, err := verify(old); err != nil || !got.Valid {
		t.Errorf("an older version and a long salt: %+v, %v", got, err)
	}
	w.Check(testbed.Second(e.KeyVersions.SetKeyMinimum(ctx, w.Owner(), "t-rsa-2048", 2)))
	sign := func(in transit.SignRequest) error { return testbed.Second(e.Transit.Sign(ctx, w.Call(), &in)) }
	for what, c := range map[string]struct {
		err  error
		want fault.Kind
	}{
		"below the minimum": {testbed.Second(verify(old)), fault.KeyState},
		"unknown version":   {testbed.Second(verify(transitcipher.Standard.Append(nil, 3, signed))), fault.NotFound},
		"no prefix":         {testbed.Second(verify(old[9:])), fault.Malformed},
		"retired version":   {sign(transit.SignRequest{Key: "t-rsa-2048", Version: 1}), fault.KeyState},
		"Ed25519ph":         {sign(transit.SignRequest{Key: "t-ed25519", Input: make([]byte, 64), Prehashed: true}), fault.Malformed},
		"short digest":      {sign(transit.SignRequest{Key: "t-ecdsa-p521", Input: message, Prehashed: true}), fault.Malformed},
		"symmetric key":     {sign(transit.SignRequest{Key: "user-pii"}), fault.Conflict},
	} {
		if !errors.Is(c.err, c.want) {
			t.Errorf("%s: got %v, want %v", what, c.err, c.want)
		}
	}
}

func TestTransitHMACs(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	ctx, e, message := t.Context(), w.Engine, []byte("m")
	first, pair := testbed.KnownSecret(1), w.KnownPair(algs.Ed25519)
	w.StoreTransitKey("t-aes", testbed.DerivedAES, first, testbed.KnownSecret(2))
	w.StoreTransitKey("t-ed", entity.TransitKey{Type: entity.TransitEd25519}, pair)
	w.StoreTransitKey("t-hmac", entity.TransitKey{Type: entity.TransitHMAC, KeyBytes: 32}, testbed.KnownVersion{Key: first.Key})
	for name, key := range map[string][]byte{"t-aes": first.HMACKey, "t-ed": pair.HMACKey, "t-hmac": first.Key} {
		for hash, f := range map[algs.Name]crypto.Hash{
			algs.SHA1: crypto.SHA1, algs.SHA224: crypto.SHA224, algs.SHA3_224: crypto.SHA3_224,
			"": crypto.SHA256, algs.SHA384: crypto.SHA384, algs.SHA512: crypto.SHA512,
			algs.SHA3_256: crypto.SHA3_256, algs.SHA3_384: crypto.SHA3_384, algs.SHA3_512: crypto.SHA3_512,
		} {
			h := hmac.New(f.New, key)
			h.Write(message)
			tag := h.Sum(nil)
			want := transitcipher.Standard.Append(nil, 1, tag)
			in := &transit.HMACRequest{Key: name, Input: message, Version: 1, Hash: hash}
			one, err := e.Transit.HMAC(ctx, w.Call(), in)
			w.Check(err)
			batch, err := e.Transit.HMACBatch(ctx, w.Call(), in, [][]byte{nil, message})
			if err != nil || !bytes.Equal(one.Data, want) || !bytes.Equal(batch.Items[1].Data, want) {
				t.Errorf("%s, %s: got %s, %+v, %v, want MAC %s from both calls", name, hash, one.Data, batch, err, want)
			}
			for _, n := range []int{len(tag), 16, 0} {
				got, err := e.Transit.VerifyHMAC(ctx, w.Call(), in, transitcipher.Standard.Append(nil, 1, tag[:n]))
				if err != nil || got.Valid != (n == len(tag)) {
					t.Errorf("%s, %s, %d bytes: %+v, %v", name, hash, n, got, err)
				}
			}
		}
	}

	native := w.NewKey(algs.HMACSHA512, keys.HSM)
	want, err := e.KeyOps.MAC(ctx, w.Call(), &keyops.MACRequest{Key: native})
	w.Check(err)
	if got, err := e.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: native}); err != nil ||
		!bytes.Equal(got.Data, transitcipher.Standard.Append(nil, 1, want.MAC)) {
		t.Errorf("a native MAC key: %s, %v", got.Data, err)
	}
	w.Check(testbed.Second(e.KeyVersions.SetContextMinimum(ctx, w.Owner(), "t-aes", 2)))
	for _, c := range []struct {
		in   transit.HMACRequest
		want fault.Kind
	}{
		{transit.HMACRequest{Key: "user-pii"}, fault.Unknown},
		{transit.HMACRequest{Key: "t-aes", Version: 1}, fault.KeyState},
		{transit.HMACRequest{Key: "t-aes", Version: 3}, fault.NotFound},
		{transit.HMACRequest{Key: "t-aes", Hash: algs.NoHash}, fault.Malformed},
		{transit.HMACRequest{Key: native, Hash: algs.SHA256}, fault.Malformed},
		{transit.HMACRequest{Key: w.NewKey(algs.Ed25519, keys.Host)}, fault.Malformed},
	} {
		if _, err := e.Transit.HMAC(ctx, w.Call(), &c.in); fault.Of(err) != c.want {
			t.Errorf("%+v: got %v, want %v", c.in, err, c.want)
		}
	}
}

// TestTransitSignatureVariants checks the weaker options against crypto/rsa, FIPS mode, a policy and its replay.
func TestTransitSignatureVariants(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t, testbed.SearchOwnLog)
	ctx, e, pair := t.Context(), w.Engine, w.KnownPair(algs.RSA2048)
	w.StoreTransitKey("t-rsa", entity.TransitKey{Type: entity.TransitRSA2048}, pair)
	public, err := x509.ParsePKCS1PublicKey(pair.Public)
	w.Check(err)
	strict, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: algs.Enabled})
	w.Check(err)
	defer strict.Close()
	unhashed := func(input []byte) transit.SignRequest {
		return transit.SignRequest{Key: "t-rsa", Hash: algs.NoHash, Prehashed: true, Padding: signature.PaddingPKCS1, Input: input}
	}
	digestInfo := crypto.SHA512.New().Sum([]byte{0x30, 0x51, 0x30, 13, 6, 9, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, 3, 5, 0, 4, 0x40})
	cases := []struct {
		in       transit.SignRequest
		hash     crypto.Hash
		approved bool
	}{
		{transit.SignRequest{Key: "t-rsa", SaltBytes: 20}, crypto.SHA256, true},
		{transit.SignRequest{Key: "t-rsa", SaltBytes: 222}, crypto.SHA256, false},
		{transit.SignRequest{Key: "t-rsa", Hash: algs.SHA3_224}, crypto.SHA3_224, true},
		{transit.SignRequest{Key: "t-rsa", Hash: algs.SHA1}, crypto.SHA1, false},
		{unhashed(digestInfo), crypto.SHA512, false},
	}
	for _, c := range cases {
		out, err := e.Transit.Sign(ctx, w.Call(), &c.in)
		w.Check(err)
		_, signed, err := transitcipher.Standard.Parse(out.Data)
		w.Check(err)
		if digest := c.hash.New().Sum(nil); c.in.Padding == signature.PaddingPKCS1 {
			w.Check(rsa.VerifyPKCS1v15(public, c.hash, digest, signed))
		} else {
			w.Check(rsa.VerifyPSS(public, c.hash, digest, signed, &rsa.PSSOptions{SaltLength: c.in.SaltBytes}))
		}
		if got, err := e.Transit.Verify(ctx, w.Call(), &c.in, out.Data); err != nil || !got.Valid {
			t.Errorf("%+v: got %+v, %v, want a valid signature", c.in, got, err)
		}
		if _, err := strict.Transit.Sign(ctx, w.Call(), &c.in); errors.Is(err, fault.AlgorithmNotApproved) == c.approved {
			t.Errorf("%+v in FIPS mode: %v", c.in, err)
		}
	}
	for saltBytes, wantWarnings := range map[int]int{20: 0, 32: 0, 33: 1, 222: 1} {
		in := transit.SignRequest{Key: "t-rsa", SaltBytes: saltBytes}
		out, err := e.Transit.Sign(ctx, w.Call(), &in)
		w.Check(err)

		for _, in.SaltBytes = range []int{saltBytes, 0} {
			got, err := strict.Transit.Verify(ctx, w.Call(), &in, out.Data)
			if err != nil || !got.Valid || len(got.Warnings) != wantWarnings {
				t.Errorf("%d-byte salt, given as %d: got %+v, %v, want valid with %d warnings", saltBytes, in.SaltBytes, got, err, wantWarnings)
			}
		}
	}
	testbed.WantError(t, testbed.Second(strict.Transit.HMAC(ctx, w.Call(), &transit.HMACRequest{Key: "t-rsa", Hash: algs.SHA1})),
		fault.AlgorithmNotApproved, "HMAC-SHA1")
	for _, in := range []transit.SignRequest{
		unhashed(nil), unhashed(make([]byte, len(digestInfo))), {Key: "t-rsa", SaltBytes: 223}, {Key: "t-rsa", UnknownPadding: true},
		{Key: w.NewKey(algs.ECDSAP256, keys.Host), Hash: algs.SHA1},
	} {
		if _, err := e.Transit.Sign(ctx, w.Call(), &in); !errors.Is(err, fault.Malformed) {
			t.Errorf("%+v: got %v, want Malformed", in, err)
		}
	}

	const rule = "algorithm.name == 'RSA-2048' && algorithm.security_bits >= 112"
	replay, err := e.Policies.ReplayPolicy(ctx, w.UserNamed("ann", entity.Auditor), &policies.PolicyReplay{Expression: rule})
	if err != nil || len(replay.Unmet) == 0 {
		t.Errorf("got %+v, %v, want unmet calls", replay, err)
	}
	w.PutPolicy(policies.PolicySpec{Expression: rule})
	for _, c := range cases {
		if _, err := e.Transit.Sign(ctx, w.Call(), &c.in); errors.Is(err, fault.Forbidden) != (c.in.Hash == algs.SHA1 || c.in.Hash == algs.NoHash) {
			t.Errorf("%+v under the policy: %v", c.in, err)
		}
	}
}

// The test key and its signature come from Vault 2.0.1.
func TestTransitDerivedEd25519MatchesVault(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	key, err := base64.StdEncoding.DecodeString("MH1NML+dAB2Qw+1lunQd92WuxUd4apYr3feYhBge9nfPHSIzGDC+9xLxiRGcbtl2eKBlcd56FTWgk6rZrg5yng==")
	w.Check(err)
	w.StoreTransitKey("t-ed", entity.TransitKey{Type: entity.TransitEd25519, Derived: true},
		testbed.KnownVersion{Key: key[:32], Public: key[32:], HMACKey: testbed.KnownSecret(1).HMACKey})
	out, err := w.Engine.Transit.Sign(t.Context(), w.Call(), &transit.SignRequest{Key: "t-ed", Input: []byte("m"), Context: []byte("c")})
	if err != nil || string(out.Data) != "vault:v1:JiH7kyiDZjN/6TuHkasj8KTCJP6mRcGO0i/ALlNIPVX9b4jfvq1xl5R9mf/LHr+y4dzi2Q2g5qWrU2TzUwDjAw==" {
		t.Errorf("got %s, %v, want the known-answer signature", out.Data, err)
	}
}

func TestFIPSCheckFindsDerivedEd25519(t *testing.T) {
	t.Parallel()
	w := newTransitDataFixture(t)
	for name, derived := range map[string]bool{"t-derived": true, "t-plain": false} {
		w.StoreTransitKey(name, entity.TransitKey{Type: entity.TransitEd25519, Derived: derived}, w.KnownPair(algs.Ed25519))
	}
	tenant := inventory.Tenant{TenantView: w.Store.View().Tenant(w.Tenant)}
	for mode, want := range map[algs.Mode]int{algs.Enabled: 1, algs.Preferred: 0} {
		checker, found := inventory.Checker{Tenant: tenant, Policy: algs.Policy{Mode: mode}}, map[string]int{}
		for _, issue := range checker.Stored() {
			found[issue.Name]++
		}
		if found["t-derived"] != want || found["t-plain"] != 0 {
			t.Errorf("mode %s: found %v", mode, found)
		}
	}
}
