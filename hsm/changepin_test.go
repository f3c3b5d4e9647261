package hsm

import (
	"errors"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/tools/dev/testenv"
)

// TestChangePIN checks that ChangePIN sets the new PIN, and that a failure matches ErrPINKept only if the PIN is
// certainly unchanged.
func TestChangePIN(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	next, ready := pin("another-pin"), func() error { return nil }
	unready := errors.New("not ready")
	for name, c := range map[string]struct {
		from, to string
		ready    func() error
		want     error
	}{
		"a wrong PIN":     {"wrong-pin", "another-pin", ready, ErrPIN},
		"not ready":       {testPIN, "another-pin", func() error { return unready }, unready},
		"a PIN too short": {testPIN, "1", ready, nil},
	} {
		config := r.cfg
		config.PIN = pin(c.from)
		if err := ChangePIN(config, pin(c.to), c.ready); !errors.Is(err, ErrPINKept) || c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want ErrPINKept (cause, if any: %v)", name, err, c.want)
		}
	}
	config := r.cfg
	config.PIN = next
	if err := CheckPIN(config); !errors.Is(err, ErrPIN) {
		t.Errorf("the new PIN before the change: %v", err)
	}

	for _, c := range []struct {
		err  error
		kept bool
	}{
		{&subprocess.LostError{Cause: errors.New("killed")}, false}, // the helper process died; outcome unknown
		{pkcs11.Error(pkcs11.CKR_DEVICE_ERROR), false},              // a network HSM may have applied the change
		{pkcs11.Error(pkcs11.CKR_SESSION_HANDLE_INVALID), false},
		{pkcs11.Error(pkcs11.CKR_FUNCTION_CANCELED), false},
		{pkcs11.Error(pkcs11.CKR_VENDOR_DEFINED + 1), false},
		{pkcs11.Error(pkcs11.CKR_PIN_TOO_WEAK), true},
		{pkcs11.Error(pkcs11.CKR_ARGUMENTS_BAD), true},
		{pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED), true},
	} {
		broken := r.cfg
		broken.wrapModule = func(m p11.Module) p11.Module {
			faults := p11test.NewInjector(m)
			faults.Set("C_SetPIN", p11test.Fault{Err: c.err})
			return faults
		}
		if err := ChangePIN(broken, next, ready); err == nil || errors.Is(err, ErrPINKept) != c.kept {
			t.Errorf("%v: got %v, certain: %v", c.err, err, !c.kept)
		}
	}
	if err := ChangePIN(r.cfg, next, ready); err != nil {
		t.Fatal(err)
	}
	if err := CheckPIN(config); err != nil {
		t.Errorf("the new PIN: %v", err)
	}
}
