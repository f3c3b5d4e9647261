package hsm

import (
	"context"
	"errors"
	"io/fs"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/tools/dev/testenv"
)

// editedModule changes the results of C_GetTokenInfo and C_Login.
type editedModule struct {
	p11.Module
	tokenInfo func(*pkcs11.TokenInfo) error
	login     func(m p11.Module, s pkcs11.SessionHandle, user uint, pin []byte) error
}

func (m editedModule) GetTokenInfo(slot uint) (pkcs11.TokenInfo, error) {
	info, err := m.Module.GetTokenInfo(slot)
	if err == nil && m.tokenInfo != nil {
		err = m.tokenInfo(&info)
	}
	return info, err
}

func (m editedModule) Login(s pkcs11.SessionHandle, user uint, pin []byte) error {
	if m.login != nil {
		return m.login(m.Module, s, user, pin)
	}
	return m.Module.Login(s, user, pin)
}

// edit inserts e between the fixture's fault injector and the module.
func (r *fixture) edit(e editedModule) {
	inject := r.cfg.wrapModule
	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		e.Module = m
		return inject(e)
	}
}

func TestTokenSelection(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	if err := r.initToken("second", testSOPIN, "another-pin"); err != nil {
		t.Fatal(err)
	}
	r.open(t)
	info, err := r.module.GetTokenInfo(r.slot)
	if err != nil {
		t.Fatal(err)
	}
	sameLabel := func(i *pkcs11.TokenInfo) error {
		i.Label = "YubiHSM"
		return nil
	}
	const broken = pkcs11.Error(pkcs11.CKR_TOKEN_NOT_RECOGNIZED)
	othersFail := func(i *pkcs11.TokenInfo) error {
		if i.Label != testLabel {
			return broken
		}
		return nil
	}
	for name, c := range map[string]struct {
		Config
		tokenInfo func(*pkcs11.TokenInfo) error
		want      error
	}{
		"duplicate label":      {Config{TokenLabel: "YubiHSM"}, sameLabel, fault.Conflict},
		"serial number":        {Config{TokenSerial: info.SerialNumber}, sameLabel, nil},
		"slot":                 {Config{Slot: &r.slot}, sameLabel, nil},
		"slot and wrong label": {Config{Slot: &r.slot, TokenLabel: "second"}, nil, ErrNoToken},
		"unknown serial":       {Config{TokenSerial: "0"}, nil, ErrNoToken},
		"other slot fails":     {Config{TokenLabel: testLabel}, othersFail, nil},
		"own slot fails":       {Config{TokenLabel: "second"}, othersFail, broken},
	} {
		slot, _, err := c.findToken(editedModule{Module: r.module, tokenInfo: c.tokenInfo}, "test")
		if !errors.Is(err, c.want) || err == nil && slot != r.slot {
			t.Errorf("%s: got slot %d and %v, want %v", name, slot, err, c.want)
		}
	}
	if err := r.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	r.cfg.TokenLabel, r.cfg.TokenSerial = "", info.SerialNumber
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := r.do(t.Context(), "test", r.checkHealth); err != nil || r.Label() != testLabel {
		t.Errorf("selected by serial number: label %q, health check %v", r.Label(), err)
	}
}

func TestExistingLogin(t *testing.T) {
	t.Parallel()
	r := newFixture(t)
	var logins int
	r.edit(editedModule{login: func(m p11.Module, s pkcs11.SessionHandle, user uint, pin []byte) error {
		if logins++; logins == 1 { // another process has logged in
			if err := m.Login(s, user, []byte(testPIN)); err != nil {
				return err
			}
		}
		return m.Login(s, user, pin)
	}})
	if err := CheckPIN(r.cfg); err != nil {
		t.Errorf("CheckPIN with the correct PIN: %v", err)
	}
	wrong := r.cfg
	wrong.PIN, logins = pin("wrong-pin"), 0
	if err := CheckPIN(wrong); !errors.Is(err, ErrPIN) {
		t.Errorf("CheckPIN with a wrong PIN: got %v, want ErrPIN", err)
	}
	logins = 0
	if r.open(t); logins != 1 {
		t.Errorf("Open made %d login attempts, want 1", logins)
	}
}

func TestUserType(t *testing.T) {
	t.Parallel()
	const cryptoUser = 0x80000001
	r := newFixture(t)
	r.edit(editedModule{login: func(m p11.Module, s pkcs11.SessionHandle, user uint, pin []byte) error {
		switch user {
		case cryptoUser:
			return m.Login(s, pkcs11.CKU_USER, pin)
		case pkcs11.CKU_USER:
			return pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)
		default:
			return pkcs11.Error(pkcs11.CKR_USER_TYPE_INVALID)
		}
	}})
	// A PIN that was rejected for one user may be correct for another.
	for _, c := range []struct {
		user uint
		want error
	}{{0, ErrPIN}, {cryptoUser, nil}, {cryptoUser + 1, fault.Malformed}} {
		r.cfg.UserType = c.user
		if err := CheckPIN(r.cfg); !errors.Is(err, c.want) {
			t.Errorf("user type %#x: got %v, want %v", c.user, err, c.want)
		}
	}
}

func TestNoLogin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	r.cfg.NoLogin, r.cfg.PIN = true, sensitive.Bytes{}
	if _, err := Open(t.Context(), r.cfg); !errors.Is(err, fault.Malformed) {
		t.Fatalf("a token that requires a login: got %v, want fault.Malformed", err)
	}
	r.edit(editedModule{tokenInfo: func(i *pkcs11.TokenInfo) error {
		i.Flags &^= pkcs11.CKF_LOGIN_REQUIRED | pkcs11.CKF_USER_PIN_INITIALIZED
		return nil
	}})
	r.cfg.Profile = &Profile{Name: "test", Keys: KeysDeriveOnly}
	if report, err := Probe(t.Context(), r.cfg); err != nil || report.Verdict.Keys != KeysDeriveOnly {
		t.Errorf("probe: %+v, %v", report.Verdict, err)
	}
	if err := r.open(t).Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.mustExpand(t)
	if n := r.faults.Calls("C_Login"); n != 0 {
		t.Errorf("got %d logins, want none", n)
	}
}

// Another node changes the PIN of a shared partition, before or after the operator updates this node's PIN file.
func TestChangedPINIsReloaded(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	var file atomic.Value // content of the PIN file; empty if it is unreadable
	var reads atomic.Pointer[chan struct{}]
	r.cfg.ReadPIN = func() (sensitive.Bytes, error) {
		if ch := reads.Load(); ch != nil {
			select {
			case *ch <- struct{}{}:
			default:
			}
		}
		if text := file.Load().(string); text != "" {
			return pin(text), nil
		}
		return sensitive.Bytes{}, fs.ErrNotExist
	}
	r.open(t)
	setPIN := func(from, to string) {
		t.Helper()
		err := r.do(t.Context(), "test", func(s *session) error { return r.module.SetPIN(s.handle, []byte(from), []byte(to)) })
		if err != nil {
			t.Fatal(err)
		}
	}
	reconnect := func() error { return r.doExclusive(context.Background(), "test", r.reconnect) }

	file.Store("")
	if err := reconnect(); err != nil {
		t.Fatalf("with an unreadable PIN file: %v", err)
	}
	setPIN(testPIN, "second-pin")
	file.Store("second-pin")
	if err := reconnect(); err != nil {
		t.Fatalf("with an updated PIN file: %v", err)
	}

	setPIN("second-pin", "third-pin")
	logins := r.faults.Calls("C_Login")
	if err := reconnect(); !errors.Is(err, ErrPIN) {
		t.Fatalf("with an outdated PIN file: got %v, want ErrPIN", err)
	}
	r.run(t)
	r.waitFor(t, "a rejected PIN", func(h *health) bool { return h.pinRejected })
	polled := make(chan struct{})
	reads.Store(&polled)
	<-polled
	<-polled
	if n := r.faults.Calls("C_Login") - logins; n != 1 {
		t.Errorf("the outdated PIN was tried %d times, want 1", n)
	}
	file.Store("third-pin")
	r.waitUp(t)
}

// Key stores that share a token log in concurrently. The second must wait for the outcome of the first login.
func TestConcurrentFirstLogins(t *testing.T) {
	for _, c := range []struct {
		first, want error
		logins      int
	}{{nil, nil, 2}, {pkcs11.Error(pkcs11.CKR_PIN_INCORRECT), ErrPIN, 1}} {
		config := Config{Module: t.TempDir(), PIN: pin(testPIN)}
		var logins atomic.Int32
		second := make(chan error, 1)
		_ = config.tryPIN("test", 0, func() error {
			logins.Add(1)
			if err := config.checkPINAttempt("test", 0); err != nil {
				t.Errorf("a running login counts as a failed one: %v", err)
			}
			go func() {
				second <- config.tryPIN("test", 0, func() error {
					logins.Add(1)
					return nil
				})
			}()
			runtime.Gosched()
			return c.first
		})
		if err := <-second; !errors.Is(err, c.want) || int(logins.Load()) != c.logins {
			t.Errorf("after %v: got %v and %d logins, want %v and %d", c.first, err, logins.Load(), c.want, c.logins)
		}
	}
}

func TestRejectedPINChangeKind(t *testing.T) {
	for code, want := range map[pkcs11.Error]error{
		pkcs11.CKR_FUNCTION_NOT_SUPPORTED: fault.Conflict,
		pkcs11.CKR_SESSION_READ_ONLY:      fault.Conflict,
		pkcs11.CKR_PIN_INCORRECT:          ErrPIN,
		pkcs11.CKR_PIN_LEN_RANGE:          fault.Malformed,
	} {
		if err := rejectedChangeError("test", code); !errors.Is(err, want) || !errors.Is(err, ErrPINKept) {
			t.Errorf("%v: got %v, want %v", code, err, want)
		}
	}
}
