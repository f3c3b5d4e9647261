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
)

const sessionFlags = pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION

// connection is an initialized, logged-in PKCS#11 module and its open sessions. A goroutine may use a connection only
// while it holds all of those sessions.
type connection struct {
	slot       uint
	profile    *Profile
	mechanisms map[uint]bool
	sessions   []pkcs11.SessionHandle
}

// loadModule returns the PKCS#11 module and a client for the helper process that hosts it. The client is nil if
// Config.InProcess is set. If a test has set a fault injector, the module is wrapped in it. The "lost" callback is
// called if the helper process exits unexpectedly.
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
	return fault.Wrap(fault.HSMUnavailable, op, "failed to load the PKCS#11 module; check its path", err)
}

func initialize(m p11.Module, op string) error {
	err := m.Initialize()
	var load *subprocess.LoadError
	if errors.As(err, &load) {
		return moduleLoadError(op, err)
	}
	return toFault(op, err)
}

// connect initializes the module, finds the PKCS#11 token, opens n sessions and logs in. If n is zero, the
// configuration and profile determine the number of sessions. On failure, connect finalizes the module.
//
// connect makes at most one login attempt, and none if the PIN was rejected before or another wrong PIN would lock the
// token.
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
	mechanisms, err := m.GetMechanismList(slot)
	if err != nil {
		return nil, toFault(op, err)
	}
	conn := &connection{slot: slot, profile: selected, mechanisms: selected.MechanismSet(mechanisms)}
	for range n {
		s, err := m.OpenSession(slot, sessionFlags)
		if err != nil {
			return nil, toFault(op, err)
		}
		conn.sessions = append(conn.sessions, s)
	}
	return conn, login(m, c, op, conn.sessions[0], info)
}

// finalizeQuietly finalizes a module, ignoring errors that mean the HSM is already unavailable.
func finalizeQuietly(m p11.Module) error {
	if err := m.Finalize(); classOf(err) != classUnavailable {
		return err
	}
	return nil
}

// findToken returns the PKCS#11 token with the given label. It fails unless exactly one token matches.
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
		detail := fmt.Sprintf("no PKCS#11 token is labeled %q; check the label and the module, or initialize the "+
			"token", label)
		if len(others) > 0 {
			detail += "; available labels: " + strings.Join(others, ", ")
		}
		return 0, info, fault.Wrap(fault.HSMUnavailable, op, detail, ErrNoToken)
	default:
		return 0, info, fault.New(fault.Conflict, op,
			fmt.Sprintf("%d PKCS#11 tokens are labeled %q; give each token a unique label", found, label))
	}
}

func checkLoginFlags(op string, flags uint) error {
	switch {
	case flags&pkcs11.CKF_USER_PIN_LOCKED != 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the HSM user PIN is locked; the security officer must reset it with the vendor utility", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_FINAL_TRY != 0:
		return fault.Wrap(fault.HSMUnavailable, op, "login skipped because one more wrong PIN would lock the HSM; "+
			"verify the PIN by logging in with the vendor utility, then restart", ErrPIN)
	case flags&pkcs11.CKF_USER_PIN_INITIALIZED == 0:
		return fault.Wrap(fault.HSMUnavailable, op,
			"the HSM user PIN is not initialized; the security officer must set it", ErrPIN)
	default:
		return nil
	}
}

// selectProfile returns the configured profile, or else the built-in profile for the module's manufacturer.
func (c *Config) selectProfile(m p11.Module, token pkcs11.TokenInfo) (*Profile, error) {
	if c.Profile != nil {
		return c.Profile, nil
	}
	info, err := m.GetInfo()
	if err != nil {
		return nil, err
	}
	return builtinProfiles().ForManufacturer(info.ManufacturerID, token.ManufacturerID), nil
}

// sessionCount returns the maximum number of concurrent calls.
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

// parameters returns the pReserved argument of C_Initialize.
func (c *Config) parameters() string {
	if c.Parameters == "" && c.Profile != nil {
		return c.Profile.Parameters
	}
	return c.Parameters
}

// sessionLimit returns the maximum number of sessions that the token allows. Many HSMs report zero or a value with all
// bits set; in both cases known is false.
func sessionLimit(token pkcs11.TokenInfo) (limit int, known bool) {
	for _, n := range []uint{token.MaxSessionCount, token.MaxRwSessionCount} {
		if n == pkcs11.CK_EFFECTIVELY_INFINITE || n > 1<<31 || known && int(n) >= limit { // #nosec G115 -- bounds checked earlier
			continue
		}
		limit, known = int(n), true // #nosec G115 -- bounded above
	}
	return limit, known
}

// checkSessions fails if the PKCS#11 token does not allow the given number of sessions.
func checkSessions(op string, token pkcs11.TokenInfo, want int) error {
	if limit, known := sessionLimit(token); known && limit < want {
		return fault.New(fault.Malformed, op, fmt.Sprintf("the HSM allows %d sessions but %d are required; "+
			"configure fewer sessions", limit, want))
	}
	return nil
}

func login(m p11.Module, c *Config, op string, s pkcs11.SessionHandle, info pkcs11.TokenInfo) error {
	if info.Flags&pkcs11.CKF_USER_PIN_COUNT_LOW != 0 {
		c.Log.Warn("HSM reports a wrong PIN attempt since the last successful login", "token", c.TokenLabel)
	}
	err := c.tryPIN(op, info.Flags&pkcs11.CKF_USER_PIN_COUNT_LOW, func() error { return m.Login(s, pkcs11.CKU_USER, c.PIN.Reveal()) })
	if err == nil && c.AfterLogin != nil {
		if err := c.AfterLogin(); err != nil {
			return fault.Wrap(fault.HSMUnavailable, op, "failed to sync the HSM's files after login", err)
		}
	}
	if err == nil {
		return nil
	}
	_, row, _ := lookUpCKR(err)
	if row.class != classPIN {
		return toFault(op, err)
	}
	return fault.Wrap(fault.HSMUnavailable, op, "the HSM rejected the PIN ("+row.name+
		"); login is not retried; correct the PIN and restart", errors.Join(ErrPIN, err))
}
