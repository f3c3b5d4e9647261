//go:build realtoken

package hsmtest

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
)

// TestRealToken runs the conformance suite on the token specified by the environment, as set up by
// testdata/tokens/run.sh. The token's keys are deleted before each test, except those created by the vendor's tool.
func TestRealToken(t *testing.T) {
	module := os.Getenv("PKCS11_MODULE")
	if os.Getenv("PKCS11_SHIM") != "" {
		module = Shim(t, module) // all users share one module instance
	}
	if symbol := os.Getenv("PKCS11_SYMBOL"); symbol != "" {
		module = Shim(t, module, ListedBy(symbol))
	}
	c := hsm.Config{Module: module, Parameters: os.Getenv("PKCS11_PARAMETERS"), TokenLabel: Label, PIN: sensitive.New([]byte(os.Getenv("PKCS11_PIN")))}
	if name := os.Getenv("PKCS11_PROFILE"); name != "" { // the manufacturer ID does not identify the profile
		var err error
		if c.Profile, err = hsm.ProfileNamed(name); err != nil {
			t.Fatal(err)
		}
	}
	report, _ := probe(t, c)
	logVerdict(t, os.Getenv("PKCS11_NAME"), report)
	if !report.Verdict.Known && c.Profile == nil || len(report.Refused) > 0 {
		t.Fatalf("the profile %s is not right: refused %v", report.Verdict.Profile.Name, report.Refused)
	}
	checkMatrixRow(t, os.Getenv("PKCS11_NAME"), "Real module", c)
	Operations(t, report.Verdict.Keys, func(t *testing.T) hsm.Config {
		t.Run("Empty", func(t *testing.T) { openRaw(t, c).empty(report.Verdict.Profile.Made) })
		return c
	})
	if report.Profile().Name == "nss" { // the other modules that support escrow are proxies for SoftHSM2
		t.Run("Empty", func(t *testing.T) { openRaw(t, c).empty(nil) })
		t.Run("Escrow", func(t *testing.T) { escrowOnRealToken(t, c) })
	}
}

// escrowOnRealToken wraps master keys at generation for custodians, and for the token's own cs-receive key in place of
// another node's.
func escrowOnRealToken(t *testing.T, c hsm.Config) {
	token := provisionWithEscrow(t, c)
	if err := token.TryEscrow(t.Context()); err != nil {
		t.Error(err)
	}
	rotateWithEscrow(t, token)
	keys, err := token.PrepareEscrow(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	third, err := generateFor(t, token, 3, hsm.Recipient{Key: keys.Join, OAEPHash: keys.OAEPHash}, errNoQuorum)
	if !errors.Is(err, errNoQuorum) {
		t.Fatalf("got %v, want errNoQuorum", err)
	}
	err = token.ReceiveGeneration(t.Context(), 3, third)
	if err = errors.Join(err, token.DropGeneration(t.Context(), 2), token.DropGeneration(t.Context(), 3)); err != nil {
		t.Error(err)
	}
}

// empty deletes the appliance's keys, except those whose label is in kept.
func (r *rawSession) empty(kept []string) {
	r.Helper()
	for _, label := range []string{hsm.LabelMaster, hsm.LabelNode, hsm.LabelWrapPrivate, hsm.LabelWrapSecret} {
		if slices.Contains(kept, label) {
			continue
		}
		found, err := r.m.Find(r.s, []*pkcs11.Attribute{attr(pkcs11.CKA_LABEL, label)})
		if err != nil {
			r.Fatal(err)
		}
		for _, h := range found {
			if err := r.m.DestroyObject(r.s, h); err != nil {
				r.Fatal(err)
			}
		}
	}
}
