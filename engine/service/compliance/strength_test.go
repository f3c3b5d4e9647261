package compliance_test

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/compliance"
	"cryptoserve/tools/dev/testkeys"
)

// nodeInMode returns another node of the fixture's cluster.
func nodeInMode(w *testbed.Fixture, mode algs.Mode) *engine.Engine {
	node, err := engine.New(engine.Config{HSM: w.HSM, Store: w.Store, AuditLog: w.Audit, FIPS: mode})
	w.Check(err)
	w.T.Cleanup(func() { node.Close() })
	return node
}

func TestWeakPasswordHashVerifiesWithWarning(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	strict := nodeInMode(w, algs.Enabled)

	for _, c := range []struct{ saltBytes, iterations, warnings int }{{16, 1000, 0}, {16, 1, 1}, {8, 1000, 1}} {
		salt := make([]byte, c.saltBytes)
		digest, err := pbkdf2.Key(sha256.New, "p", salt, c.iterations, 32)
		w.Check(err)
		text := base64.RawStdEncoding.EncodeToString
		hash := fmt.Sprintf("$pbkdf2-sha256$i=%d$%s$%s", c.iterations, text(salt), text(digest))

		for node, want := range map[*engine.Engine]int{strict: c.warnings, w.Engine: 0} {
			got, err := node.KeyOps.VerifyPassword(t.Context(), w.Call(), hash, []byte("p"))
			if err != nil || !got.Valid || len(got.Warnings) != want {
				t.Errorf("%+v: got %+v, %v, want a match with %d warnings", c, got, err, want)
			}
		}
	}
}

func TestWeakDerivationWarnsBeforeItIsRejected(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	short := &kdf.Params{Secret: make([]byte, 32), OutputBytes: 13}

	got, err := nodeInMode(w, algs.Preferred).KeyOps.DeriveKey(t.Context(), w.Call(), string(algs.HKDFSHA256), short)
	if err != nil || len(got.Warnings) != 1 {
		t.Errorf("mode preferred: got %+v, %v, want one warning", got, err)
	}

	_, err = nodeInMode(w, algs.Enabled).KeyOps.DeriveKey(t.Context(), w.Call(), string(algs.HKDFSHA256), short)
	testbed.WantError(t, err, fault.AlgorithmNotApproved, "14 bytes")
}

func TestFIPSModeRegistersNoWeakKey(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	strict := nodeInMode(w, algs.Enabled).Applications
	weak := testkeys.RSAExponent3().Public()
	spki, err := x509.MarshalPKIXPublicKey(weak)
	w.Check(err)
	keys := applications.KeySource{Static: []entity.IssuerKey{{ID: "old", PublicKey: spki}}}
	spec := applications.IssuerSpec{Name: "ci", Issuer: "https://ci.example", Audience: "test", Keys: keys}

	_, err = strict.CreateIssuer(t.Context(), w.Owner(), spec)
	testbed.WantError(t, err, fault.Malformed, `(kid "old"), which FIPS mode forbids`)

	_, err = w.Engine.Applications.CreateIssuer(t.Context(), w.Owner(), spec)
	w.Check(err)
	if got := fipsIssues(w, compliance.FIPSQuery{}); !slices.Equal(got, []string{"key issuer ci"}) {
		t.Errorf("the check lists %q, want the issuer", got)
	}

	_, err = strict.SetIssuerKeys(t.Context(), w.Owner(), spec.Name, keys)
	testbed.WantError(t, err, fault.Malformed, "FIPS mode forbids")

	err = strict.SetKey(t.Context(), new(entity.Application), applications.ApplicationKey{Leaf: &x509.Certificate{PublicKey: weak}})
	testbed.WantError(t, err, fault.Malformed, "FIPS mode forbids")
}
