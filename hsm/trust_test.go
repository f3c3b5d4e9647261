package hsm

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/tools/dev/testenv"
)

// importJoinKey stores hostJoinKey in the donor's token and closes the token.
func importJoinKey(tb testing.TB, edit func(rows []attribute) []attribute) (r *fixture, label string, fingerprint [32]byte) {
	tb.Helper()
	r = openDonor(tb)
	fingerprint = JoinFingerprint(hostJoinKey())
	label = JoinLabel(fingerprint)
	pub, err := parseJoinKey("test", hostJoinKey())
	if err != nil {
		tb.Fatal(err)
	}
	o := joinPublicKeyObject(pub)
	if edit != nil {
		o.attributes = edit(o.attributes)
	}
	withSession(tb, r, func(s *session) {
		if _, err := r.module.CreateObject(s.handle, o.template(label)); err != nil {
			tb.Fatal(err)
		}
	})
	r.closeNow(tb)
	return r, label, fingerprint
}

func (r *fixture) officerConfig(soPIN string) Config {
	c := r.cfg
	c.PIN = pin(soPIN)
	return c
}

func TestTrust(t *testing.T) {
	t.Parallel()
	r, label, fingerprint := importJoinKey(t, nil)
	if err := Trust(r.officerConfig(testSOPIN), label, fingerprint); err != nil {
		t.Fatal(err)
	}
	if got := r.faults.Calls("C_Logout"); got != 1 {
		t.Errorf("%d logouts", got)
	}
	// A second call fails because the key is unexpectedly already trusted.
	if err := Trust(r.officerConfig(testSOPIN), label, fingerprint); !errors.Is(err, fault.Conflict) {
		t.Errorf("again: %v", err)
	}
	if err := r.open(t).Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	pub, err := parseJoinKey("test", hostJoinKey())
	if err != nil {
		t.Fatal(err)
	}
	withSession(t, r, func(s *session) {
		transfer, err := r.wrapFor("test", s, 1, label, pub, importOAEP)
		if err != nil || len(transfer.Master) != joinKeyBits/8 {
			t.Errorf("wrap: %v", err)
		}
	})
}

// Trust must not log in as the security officer if the object is not the expected join key.
func TestTrustRefusesOtherObjects(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	add := func(a attribute) func([]attribute) []attribute {
		return func(rows []attribute) []attribute { return replaced(rows, a.typ, a.want) }
	}
	openDonor(t).closeNow(t)
	other, err := parseJoinKey("test", transferTemplate.join.Join)
	if err != nil {
		t.Fatal(err)
	}
	cases := []struct {
		name string
		edit func([]attribute) []attribute
		says string
	}{
		{"another key", add(attribute{typ: pkcs11.CKA_MODULUS, want: other.N.Bytes()}), "fingerprint mismatch"},
		{"another exponent", add(attribute{typ: pkcs11.CKA_PUBLIC_EXPONENT, want: []byte{1, 0, 3}}), "fingerprint mismatch"},
		{"a weak exponent", add(attribute{typ: pkcs11.CKA_PUBLIC_EXPONENT, want: []byte{3}}), "public exponent"},
		{"a short key", add(attribute{typ: pkcs11.CKA_MODULUS, want: other.N.Bytes()[:256]}), "2048-bit"},
		{"it verifies", add(attribute{typ: pkcs11.CKA_VERIFY, want: true}), "CKA_VERIFY"},
		{"it encrypts", add(attribute{typ: pkcs11.CKA_ENCRYPT, want: true}), "CKA_ENCRYPT"},
		{"it does not wrap", add(attribute{typ: pkcs11.CKA_WRAP, want: false}), "CKA_WRAP"},
		{"any mechanism", func(rows []attribute) []attribute {
			return slices.DeleteFunc(slices.Clone(rows), func(a attribute) bool { return a.typ == pkcs11.CKA_ALLOWED_MECHANISMS })
		}, "CKA_ALLOWED_MECHANISMS"},
		{"of a session", nil, "no key cs-join-"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			edit := c.edit
			if edit == nil {
				edit = add(attribute{typ: pkcs11.CKA_TOKEN, want: false})
			}
			r, label, fingerprint := importJoinKey(t, edit)
			logins := r.faults.Calls("C_Login")
			err := Trust(r.officerConfig(testSOPIN), label, fingerprint)
			if err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("Trust: got %v, want an error containing %q", err, c.says)
			}
			if r.faults.Calls("C_Login") > 0 {
				t.Errorf("the officer logged in after %d logins of the user", logins)
			}
		})
	}
}

func TestTrustRefusesLabels(t *testing.T) {
	t.Parallel()
	r, _, fingerprint := importJoinKey(t, nil)
	for _, label := range []string{"", LabelMaster, LabelJoin, "cs-join-00000000"} {
		if err := Trust(r.officerConfig(testSOPIN), label, fingerprint); !errors.Is(err, fault.Malformed) {
			t.Errorf("%q: got %v, want Malformed", label, err)
		}
	}
}

func TestTrustTriesAWrongPINOnce(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const wrong = "27182818"
	r, label, fingerprint := importJoinKey(t, nil)
	err := Trust(r.officerConfig(wrong), label, fingerprint)
	if !errors.Is(err, ErrPIN) || !errors.Is(err, pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)) ||
		strings.Contains(err.Error(), wrong) {
		t.Errorf("Trust: got %v, want ErrPIN and CKR_PIN_INCORRECT without the PIN in the text", err)
	}
	if n := r.faults.Calls("C_Login"); n != 1 {
		t.Errorf("%d logins", n)
	}
	for range 2 {
		if err := Trust(r.officerConfig(wrong), label, fingerprint); !errors.Is(err, ErrPIN) {
			t.Errorf("again: %v", err)
		}
		if n := r.faults.Calls("C_Login"); n != 0 {
			t.Errorf("the refused PIN was tried %d times more", n)
		}
	}
	if err := Trust(r.officerConfig(testSOPIN), label, fingerprint); err != nil {
		t.Errorf("the right PIN: %v", err)
	}
	// A rejected security officer PIN must not block the user's login.
	if err := r.open(t).Load(context.Background()); err != nil {
		t.Error(err)
	}
}

// The security officer cannot log in while the user is logged in within the same process, which is why Trust runs in a
// separate one.
func TestOfficerNeedsAnotherProcess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := openDonor(t)
	withSession(t, r, func(s *session) {
		err := r.module.Login(s.handle, pkcs11.CKU_SO, []byte(testSOPIN))
		if !errors.Is(err, pkcs11.Error(pkcs11.CKR_USER_ANOTHER_ALREADY_LOGGED_IN)) {
			t.Errorf("the officer beside the user: %v", err)
		}
	})
}
