package hsmtest

import (
	"cmp"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm"
	"cryptoserve/hsm/profile"
	"cryptoserve/tools/dev/testenv"
)

func probe(t *testing.T, c hsm.Config) (report hsm.Report, text string) {
	t.Helper()
	report, err := hsm.Probe(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if _, err := report.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return report, b.String()
}

// logVerdict logs the verdict on a token, which testdata/tokens/run.sh prints as a table.
func logVerdict(t *testing.T, name string, r hsm.Report) {
	t.Helper()
	t.Logf("verdict on %-16s %s, profile %s", name, r.Verdict.Keys, r.Verdict.Profile.Name)
}

// standard returns c with the "standard" profile, which is used for unrecognized modules.
func standard(t *testing.T, c hsm.Config) hsm.Config {
	t.Helper()
	p, err := hsm.ProfileNamed("standard")
	if err != nil {
		t.Fatal(err)
	}
	c.Profile = p
	return c
}

// TestProbeOfVendors checks that the probe's verdict on each vendor's HSM matches its profile, and that the probe
// prints a working profile when the HSM is treated as unrecognized.
func TestProbeOfVendors(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	for _, v := range Vendors() {
		t.Run(v.Name, func(t *testing.T) {
			c := v.Token(t)
			report, _ := probe(t, c)
			if want := cmp.Or(v.Profile(t).Keys, hsm.KeysFull); report.Verdict.Keys != want || !report.Verdict.Known || len(report.Refused) > 0 {
				t.Errorf("as %s: %+v, refused %v", v.Name, report.Verdict, report.Refused)
			}
			if v.Made {
				return // the probe cannot discover keys that need a vendor tool
			}
			report, text := probe(t, standard(t, c))
			if report.Verdict.Keys == "" || len(report.Refused) == 0 {
				t.Fatalf("as an unknown module: %+v, refused %v", report.Verdict, report.Refused)
			}
			_, own, _ := strings.Cut(text, "hsm.profile to its path\n\n")
			var err error
			if c.Profile, err = profile.Parse([]byte(own)); err != nil {
				t.Fatalf("the profile that was printed: %v\n%s", err, text)
			}
			token, _ := open(t, c)
			if got := cmp.Or(token.Profile().Keys, hsm.KeysFull); got != report.Verdict.Keys {
				t.Errorf("keys %s after the verdict %s", got, report.Verdict.Keys)
			}
			if token.Profile().Wraps() {
				if _, _, err := token.GenerateWrapped(t.Context()); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestRefusedAttributesAreNamed makes the module reject one attribute at a time. Both the probe report and the
// provisioning error must name that attribute.
func TestRefusedAttributesAreNamed(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	for name, typ := range map[string]uint{
		"CKA_COPYABLE": pkcs11.CKA_COPYABLE, "CKA_ALLOWED_MECHANISMS": pkcs11.CKA_ALLOWED_MECHANISMS, "CKA_SIGN_RECOVER": pkcs11.CKA_SIGN_RECOVER,
	} {
		t.Run(name, func(t *testing.T) {
			soft := SoftHSM(t)
			c := standard(t, soft)
			c.Module = Shim(t, soft.Module, Renumbers(rfc5649, kwp), lacks(typ, typeInvalid))
			report, text := probe(t, c)
			cause := "returned CKR_ATTRIBUTE_TYPE_INVALID because of " + name
			if report.Verdict.Keys != hsm.KeysFull || !strings.Contains(text, cause) {
				t.Errorf("want a full profile and %q:\n%s", cause, text)
			}
			for _, r := range report.Refused {
				if !strings.Contains(r.Failure, cause) {
					t.Errorf("got %+v, want only %q", r, cause)
				}
			}
			token, err := hsm.Open(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			if err := token.Provision(t.Context()); err == nil || !strings.Contains(err.Error(), cause+"; set 'omit: {") {
				t.Errorf("the start says %v", err)
			}
			if err := token.Close(t.Context()); err != nil {
				t.Error(err)
			}
			left := openRaw(t, soft) // neither Probe nor Provision may leave a key behind
			if found, err := left.m.Find(left.s, nil); err != nil || len(found) > 0 {
				t.Errorf("%d objects are left: %v", len(found), err)
			}
		})
	}
}

// TestProbeSaysWhyATokenIsNotUsable probes tokens that lack a capability for which there is no fallback.
func TestProbeSaysWhyATokenIsNotUsable(t *testing.T) {
	t.Parallel()
	for what, rule := range map[string]Rule{
		"C_SignInit with mechanism SHA256_HMAC":            Renumbers(pkcs11.CKM_SHA256_HMAC, Any),
		"C_GenerateKeyPair with mechanism EC_KEY_PAIR_GEN": Returns("C_GenerateKeyPair", unsupported, 0, 0),
	} {
		t.Run(what, func(t *testing.T) {
			c := SoftHSM(t)
			c.Module = Shim(t, c.Module, rule)
			report, text := probe(t, c)
			if report.Verdict.Keys != "" || !strings.Contains(text, "verdict: not usable: "+what+" returned CKR_") {
				t.Errorf("got %+v, want a verdict of not usable that names the unsupported key operation:\n%s",
					report.Verdict, text)
			}
		})
	}
}
