package hsmtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm"
	"cryptoserve/tools/dev/testenv"
)

// shimmedToken is a provisioned token behind a shim whose rules can change for later processes.
type shimmedToken struct {
	*hsm.Token
	rules string // path of the shim's rules
}

func openShimmed(t *testing.T, c hsm.Config, rules ...Rule) shimmedToken {
	t.Helper()
	c.Module = Shim(t, c.Module, rules...)
	token, _ := open(t, c)
	return shimmedToken{Token: token, rules: c.Module + ".rules"}
}

// crossCheck applies rules to the cross-check's process only, and also returns the number of its logins. The token
// must still work afterward.
func (s shimmedToken) crossCheck(t *testing.T, rules ...Rule) (check hsm.CrossCheck, logins int, err error) {
	t.Helper()
	calls := filepath.Join(t.TempDir(), "calls")
	text, err := os.ReadFile(s.rules)
	for _, rule := range append(rules, LogsCalls(calls)) {
		text = fmt.Appendln(text, rule)
	}
	if err := errors.Join(err, os.WriteFile(s.rules, text, 0o600), os.WriteFile(calls, nil, 0o600)); err != nil {
		t.Fatal(err)
	}

	check, checkErr := s.CrossCheckMasterKey(t.Context())

	if _, err := s.Expand(t.Context(), []byte("info"), 32); err != nil {
		t.Errorf("the token fails after the cross-check: %v", err)
	}
	logged, err := os.ReadFile(calls)
	if err != nil {
		t.Fatal(err)
	}
	return check, strings.Count(string(logged), "C_Login\n"), checkErr
}

func TestCrossCheckMatches(t *testing.T) {
	t.Parallel()
	token := openShimmed(t, SoftHSM(t))

	check, logins, err := token.crossCheck(t)

	want := hsm.CrossCheck{Verified: true, Detail: fmt.Sprintf("check value %x, CKA_SENSITIVE=true, CKA_EXTRACTABLE=true, "+
		"CKA_WRAP_WITH_TRUSTED=true, CKA_MODIFIABLE=false", token.MasterKCV())}
	if err != nil || check != want || logins != 1 {
		t.Errorf("got %+v and %v after %d logins, want %+v after one", check, err, logins, want)
	}
}

func TestCrossCheckDiffers(t *testing.T) {
	t.Parallel()
	const existingKey = "C_Initialize" // the shim's origin of a key that this process did not create
	for what, rule := range map[string]Rule{
		"check value":   CorruptsMultipartMACs(),
		"CKA_SENSITIVE": Overrides(existingKey, pkcs11.CKA_SENSITIVE, 0),
	} {
		t.Run(what, func(t *testing.T) {
			check, _, err := openShimmed(t, SoftHSM(t)).crossCheck(t, rule)
			if !errors.Is(err, hsm.ErrCrossCheck) || !strings.Contains(err.Error(), what) || check.Verified {
				t.Errorf("got %+v and %v, want ErrCrossCheck about the %s", check, err, what)
			}
		})
	}
}

func TestCrossCheckCannotRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	flags := func(set uint) Rule { return TokenFlags(set, 0) }
	always := func(function string, code uint) Rule { return Returns(function, code, 0, 0) }
	for _, c := range []struct {
		name   string
		rule   Rule
		reason string
		logins int
	}{
		{"one process only", always("C_Initialize", pkcs11.CKR_DEVICE_ERROR), "CKR_DEVICE_ERROR", 0},
		{"no free session", always("C_OpenSession", pkcs11.CKR_SESSION_COUNT), "CKR_SESSION_COUNT", 0},
		{"key cannot sign", always("C_SignInit", pkcs11.CKR_KEY_FUNCTION_NOT_PERMITTED), "CKR_KEY_FUNCTION_NOT_PERMITTED", 1},
		{"no multipart MAC", always("C_SignUpdate", pkcs11.CKR_FUNCTION_NOT_SUPPORTED), "CKR_FUNCTION_NOT_SUPPORTED", 1},
		{"panic in crypto11", always("C_SignFinal", pkcs11.CKR_DEVICE_ERROR), "CKR_DEVICE_ERROR", 1},
		{"crash", always("C_SignUpdate", Abort), "exited", 1},
		{"crash during login", always("C_Login", Abort), "exited", 1},
		{"hang", always("C_SignUpdate", Hang), "timed out", 1},
		{"PIN rejected", always("C_Login", pkcs11.CKR_PIN_INCORRECT), "rejected the PIN", 1},
		{"PIN count low", flags(pkcs11.CKF_USER_PIN_COUNT_LOW), "failed PIN attempt", 0},
		{"final PIN attempt", flags(pkcs11.CKF_USER_PIN_FINAL_TRY), "failed PIN attempt", 0},
		{"PIN pad", flags(pkcs11.CKF_PROTECTED_AUTHENTICATION_PATH), "protected authentication path", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			config := SoftHSM(t)
			if c.name == "hang" {
				config.Limit = 3 * time.Second
			}

			check, logins, err := openShimmed(t, config).crossCheck(t, c.rule)

			if err != nil || !strings.HasPrefix(check.String(), "not verified") || !strings.Contains(check.Detail, c.reason) {
				t.Errorf("got %q and %v, want no verification because of %q", check, err, c.reason)
			}
			if logins != c.logins {
				t.Errorf("got %d logins, want %d", logins, c.logins)
			}
		})
	}
}

// A module that reports an existing login has not verified the PIN, even if it did so earlier.
func TestCrossCheckNeedsJustAcceptedPIN(t *testing.T) {
	t.Parallel()
	token := openShimmed(t, SoftHSM(t))
	if _, _, err := token.crossCheck(t, Returns("C_Login", pkcs11.CKR_USER_ALREADY_LOGGED_IN, 0, 0)); err != nil {
		t.Fatal(err)
	}

	check, logins, err := token.crossCheck(t)

	if err != nil || check.Verified || logins != 0 || !strings.Contains(check.Detail, "did not verify the PIN") {
		t.Errorf("got %q and %v after %d logins, want no login", check, err, logins)
	}
}

func TestProbeCrossChecks(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		name     string
		existing bool
		rules    []Rule
		want     string
		usable   bool
	}{
		{"empty", false, nil, "cross-check: test key verified by crypto11", true},
		{"existing keys", true, nil, "cross-check: cs-master-1 verified by crypto11", true},
		{"cannot run", false, []Rule{Returns("C_SignUpdate", Abort, 0, 0)}, "cross-check: test key not verified", true},
		{"mismatch", false, []Rule{CorruptsMultipartMACs()}, "cross-check: test key FAILED", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := SoftHSM(t)
			if c.existing {
				_, closeToken := open(t, config)
				closeToken()
			}
			config.Module = Shim(t, config.Module, c.rules...)

			report, err := hsm.Prober{Features: []string{hsm.FeatureCrossCheck}}.Run(t.Context(), config)
			if err != nil {
				t.Fatal(err)
			}

			var text strings.Builder
			if _, err := report.WriteTo(&text); err != nil {
				t.Fatal(err)
			}
			if usable := report.Verdict.Keys != ""; usable != c.usable || !strings.Contains(text.String(), c.want) {
				t.Errorf("got %q and the verdict %+v, want %q", report.CrossCheck, report.Verdict, c.want)
			}
		})
	}
}
