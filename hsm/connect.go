package hsm

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/hsm/profile"
)

const sessionFlags = pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION

// connection is an initialised module with a login and its sessions. It belongs to whoever holds every session.
type connection struct {
	slot       uint
	profile    *Profile
	mechanisms map[uint]bool
	sessions   []pkcs11.SessionHandle
}

// loadModule returns the PKCS#11 module, behind the fault injector of a test if there is one, and its process, nil if that is this one.
// lost is called when the process ends by itself.
func (c *Config) loadModule(lost func(error)) (m p11.Module, process *subprocess.Client, err error) {
	if c.InProcess {
		library, err := p11.Load(c.Module, c.parameters())
		if err != nil {
			return nil, nil, moduleLoadError("hsm.Config", err)
		}
		m = library
	} else {
		process = subprocess.New(subprocess.Config{
			Module: c.Module, Parameters: c.parameters(), Env: c.Env,
			Timeout: c.Limit, Log: c.Log, Redact: []secret.Bytes{c.PIN, c.soPIN}, OnExit: lost,
		})
		m = process
	}
	if c.wrapModule != nil {
		m = c.wrapModule(m)
	}
	return m, process, nil
}

func moduleLoadError(op string, err error) error {
	return fault.Wrap(fault.HSMUnavailable, op, "the PKCS#11 module cannot be loaded; check its path", err)
}

func initialize(m p11.Module, op string) error {
	err := m.Initialize()
	var load *subprocess.LoadError
	if errors.As(err, &load) {
		return moduleLoadError(op, err)
	}
	return toFault(op, err)
}

// connect initialises the module, finds the token, opens n sessions and logs in; zero is as many as the configuration and the profile
// say. When it fails, the module is finalised again. The PIN is tried at most once, and not at all when the token has refused it before
// or says that the next wrong one would lock it.
func connect(m p11.Module, c *Config, n int) (_ *connection, err error) {
	const op = "hsm.connect"
	if err := c.checkPINAttempt(op, 0); err != nil {
		return nil, err
	}
	if err := initialize(m, op); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, toFault(op, finalizeQuietly(m)))
		}
	}()

	slot, info, err := findToken(m, op, c.TokenLabel)
	if err != nil {
		return nil, err
	}
	if err := checkLoginFlags(op, info.Flags); err != nil {
		return nil, err
	}
	selected, err := c.selectProfile(m, info)
	if err != nil {
		return nil, toFault(op, err)
	}
	if n == 0 {
		n = c.sessionCount(selected, info) + reservedSessions
	}
	if err := checkSessions(op, info, n); err != nil {
		return nil, err
	}
	conn := &connection{slot: slot, profile: selected, mechanisms: map[uint]bool{}}
	mechanisms, err := m.GetMechanismList(slot)
	if err != nil {
		return nil, toFault(op, err)
	}
	for _, mech := range mechanisms {
		conn.mechanisms[mech] = true
	}
	for range n {
		s, err := m.OpenSession(slot, sessionFlags)
		if err != nil {
			return nil, toFault(op, err)
		}
		conn.sessions = append(conn.sessions, s)
	}
	return conn, login(m, c, op, conn.sessions[0], info)
}

// finalizeQuietly finalises a module and ignores errors, since its token may already be gone.
func finalizeQuietly(m p11.Module) error {
	if err := m.Finalize(); classOf(err) != classUnavailable {
		return err
	}
	return nil
}

// findToken returns the one token with the label.
func findToken(m p11.Module, op, label string) (slot uint, info pkcs11.TokenInfo, err error) {
	slots, err := m.GetSlotList(true)
	if err != nil {
		return 0, info, toFault(op, err)
	}
	found := 0
	var others []string
	for _, s := range slots {
		ti, err := m.GetTokenInfo(s)
		if err != nil {
			return 0, info, toFault(op, err)
		}
		if ti.Flags&pkcs11.CKF_TOKEN_INITIALIZED == 0 {
			continue
		}
		if ti.Label != label {
			others = append(others, strconv.Quote(ti.Label))
			continue
		}
		slot, info = s, ti
		found++
	}
	switch found {
	case 1:
		return slot, info, nil
	case 0:
		detail := fmt.Sprintf("no token is labelled %q; check the label and the module, or make the token first", label)
		if len(others) > 0 {
			detail += "; there is " + strings.Join(others, ", ")
		}
		return 0, info, fault.Wrap(fault.HSMUnavailable, op, detail, ErrNoToken)
	default:
		return 0, info, fault.New(fault.Conflict, op,
			fmt.Sprintf("%d tokens are labelled %q; give each token a label of its own", found, label))
	}
}

func checkLoginFlags(op string, flags uint) error {
	switch {
	case flags&pkcs11.CKF_USER_PIN_LOCKED != 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the token has locked its user PIN; its security officer must set a new one with the vendor's tool", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_FINAL_TRY != 0:
		return fault.Wrap(fault.HSMUnavailable, op, "one more wrong PIN locks the token, so none was tried; "+
			"log in once with the vendor's tool to prove the PIN, then restart", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_INITIALIZED == 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the token has no user PIN yet; its security officer must set one", ErrPIN)
	default:
		return nil
	}
}

// selectProfile returns the configured profile, or that of the module's maker.
func (c *Config) selectProfile(m p11.Module, token pkcs11.TokenInfo) (*Profile, error) {
	if c.Profile != nil {
		return c.Profile, nil
	}
	info, err := m.GetInfo()
	if err != nil {
		return nil, err
	}
	return profile.ForManufacturer(info.ManufacturerID, token.ManufacturerID), nil
}

// sessionCount is how many calls may run at once.
func (c *Config) sessionCount(p *Profile, token pkcs11.TokenInfo) int {
	if c.Sessions > 0 {
		return c.Sessions
	}
	want := cmp.Or(p.Sessions, DefaultSessions)
	if limit, known := sessionLimit(token); known {
		want = max(1, min(want, limit-reservedSessions))
	}
	return want
}

// parameters is what C_Initialize gets in pReserved.
func (c *Config) parameters() string {
	if c.Parameters == "" && c.Profile != nil {
		return c.Profile.Parameters
	}
	return c.Parameters
}

// sessionLimit returns the session limit of a token. Many report zero or all ones, which means unknown.
func sessionLimit(token pkcs11.TokenInfo) (limit int, known bool) {
	for _, n := range []uint{token.MaxSessionCount, token.MaxRwSessionCount} {
		if n == pkcs11.CK_EFFECTIVELY_INFINITE || n > 1<<31 || known && int(n) >= limit { // #nosec G115 -- bounded before
			continue
		}
		limit, known = int(n), true // #nosec G115 -- bounded above
	}
	return limit, known
}

// checkSessions refuses a token whose session limit is too low.
func checkSessions(op string, token pkcs11.TokenInfo, want int) error {
	if limit, known := sessionLimit(token); known && limit < want {
		return fault.New(fault.Malformed, op, fmt.Sprintf("the token allows %d sessions and %d are wanted; configure fewer", limit, want))
	}
	return nil
}

func login(m p11.Module, c *Config, op string, s pkcs11.SessionHandle, info pkcs11.TokenInfo) error {
	if info.Flags&pkcs11.CKF_USER_PIN_COUNT_LOW != 0 {
		c.Log.Warn("a wrong PIN was given to the token since the last login", "token", c.TokenLabel)
	}
	err := c.tryPIN(op, info.Flags&pkcs11.CKF_USER_PIN_COUNT_LOW, func() error { return m.Login(s, pkcs11.CKU_USER, c.PIN.Reveal()) })
	if err == nil && c.AfterLogin != nil {
		if err := c.AfterLogin(); err != nil {
			return fault.Wrap(fault.HSMUnavailable, op, "what the login changed could not be kept", err)
		}
	}
	if err == nil {
		return nil
	}
	_, row, _ := lookUpCKR(err)
	if row.class != classPIN {
		return toFault(op, err)
	}
	return fault.Wrap(fault.HSMUnavailable, op, "the token refused the PIN ("+row.name+
		"); it was tried once and will not be tried again before a restart: correct the PIN first", errors.Join(ErrPIN, err))
}
