package auth

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/jwks"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

func numberedKey(n int) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", n))
}

// numberedKeys returns a JWK Set with count keys, starting at numberedKey(first). All have the same ID.
func numberedKeys(first, count int) []byte {
	var keys []string
	for n := range count {
		x := base64.RawURLEncoding.EncodeToString(numberedKey(first + n)[ed25519.SeedSize:])
		keys = append(keys, fmt.Sprintf(`{"kid":"same","kty":"OKP","crv":"Ed25519","x":%q}`, x))
	}
	return []byte(`{"keys":[` + strings.Join(keys, ",") + `]}`)
}

// tokenWithoutKeyID returns a token that numberedKey(n) signed.
func tokenWithoutKeyID(t *testing.T, n int) *workloadToken {
	t.Helper()
	text, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"iss": "ci"}).SignedString(numberedKey(n))
	if err != nil {
		t.Fatal(err)
	}
	return parseWorkloadToken(text)
}

// issuerRecords is a WorkloadDirectory with one tenant and one issuer.
type issuerRecords struct {
	usecase.View
	tenant issuerTenant
}

type issuerTenant struct {
	usecase.TenantView
	issuer *entity.WorkloadIssuer
}

func (r issuerRecords) WorkloadRecords() usecase.View    { return r }
func (r issuerRecords) WorkloadEpoch() uint64            { return 0 }
func (r issuerRecords) Tenant(string) usecase.TenantView { return r.tenant }
func (r issuerRecords) Tenants() []*entity.Tenant {
	return []*entity.Tenant{{Status: entity.Enabled}}
}

func (t issuerTenant) IssuersIn(entity.Span) iter.Seq[*entity.WorkloadIssuer] {
	return slices.Values([]*entity.WorkloadIssuer{t.issuer})
}

// discoveryFixture is a verifier that trusts one issuer with discovery. It must run in a synctest bubble.
type discoveryFixture struct {
	*Verifier
	t        *testing.T
	issuer   entity.WorkloadIssuer
	document atomic.Value // []byte
	fetches  atomic.Int32
	log      strings.Builder
}

func newDiscoveryFixture(t *testing.T) *discoveryFixture {
	f := &discoveryFixture{t: t, issuer: entity.WorkloadIssuer{Issuer: "ci"}}
	f.Verifier = &Verifier{workloads: newWorkloadVerifier(&WorkloadConfig{
		Directory: issuerRecords{tenant: issuerTenant{issuer: &f.issuer}}, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
		Discovery: map[string]FetchKeys{"ci": func(context.Context) ([]byte, error) {
			f.fetches.Add(1)
			document, _ := f.document.Load().([]byte)
			return document, nil
		}},
	}, time.Now)}
	return f
}

// verify checks the result for a token that numberedKey(n) signed, and the number of fetches since the last call.
func (f *discoveryFixture) verify(n int, want fault.Cause, fetches int32) {
	f.t.Helper()
	_, reason := f.workloads.checkSignature(&f.issuer, tokenWithoutKeyID(f.t, n))
	synctest.Wait()
	if got := f.fetches.Swap(0); reason != want || got != fetches {
		f.t.Errorf("reason %q after %d fetches, want %q after %d", reason, got, want, fetches)
	}
}

// status returns the status once the fetches that are due have ended.
func (f *discoveryFixture) status() IssuerStatus {
	f.CheckIssuers()
	synctest.Wait()
	f.CheckIssuers()
	return f.IssuerStatus()
}

func TestBadSignatureTriggersFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = entity.IssuerKeysMax
		f := newDiscoveryFixture(t)
		f.document.Store(numberedKeys(1, size))
		f.verify(size, "", 1)
		f.document.Store(numberedKeys(size+1, size))
		f.verify(2*size, errBadSignature, 0)
		time.Sleep(fetchInterval)
		f.verify(2*size, "", 1)
		f.verify(size, errBadSignature, 0)
	})
}

func TestEmptyKeySet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDiscoveryFixture(t)
		f.document.Store(numberedKeys(1, 1))
		f.verify(1, "", 1)
		f.document.Store(numberedKeys(0, 0))
		time.Sleep(keysRefresh)
		if !f.status().Failing {
			t.Error("the empty key set is not reported")
		}
		f.verify(1, "", 2)
		time.Sleep(keysMaxAgeEmpty - keysRefresh)
		f.verify(1, errIssuerUnreachable, 1)
		if log := f.log.String(); strings.Count(log, "must contain a signing key") != 1 {
			t.Errorf("log: %s", log)
		}
		f.document.Store(numberedKeys(1, 1))
		time.Sleep(probeRetry)
		if f.status().Failing {
			t.Error("the issuer has not recovered")
		}
		f.verify(1, "", 1)
	})
}

func TestIssuersWithoutKeysAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDiscoveryFixture(t)
		if !f.status().Failing {
			t.Error("an issuer whose keys never loaded is not reported")
		}
		f.document.Store(numberedKeys(1, 1))
		f.verify(1, "", 2) // the node's own fetch did not use up the rate limit
		f.issuer.Issuer = "other"
		if s := f.status(); s.Failing || len(s.Unlisted) != 1 || strings.Count(f.log.String(), "issuer=other") != 1 {
			t.Errorf("unlisted issuer: %+v, with the log %s", s, &f.log)
		}
		f.issuer.KeysRevoked = true
		if s := f.status(); !s.Revoked || len(s.Unlisted) != 0 {
			t.Errorf("revoked keys: %+v", s)
		}
	})
}

func TestVerificationsPerTokenAreLimited(t *testing.T) {
	w, token := newWorkloadVerifier(&WorkloadConfig{}, time.Now), tokenWithoutKeyID(t, maxKeyAttempts)
	for set, want := range []fault.Cause{errBadSignature, errBadSignature, errInvalidToken} {
		keys, _, err := jwks.Parse(numberedKeys(set*entity.IssuerKeysMax, entity.IssuerKeysMax))
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // a key that was already tried costs nothing
			if _, reason := w.findSigner(keys, token); reason != want {
				t.Errorf("set %d: reason %q, want %q", set, reason, want)
			}
		}
	}
}
