package hsm

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/subprocess"
)

const sessionFlags = pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION

// connection is an initialized, logged-in PKCS#11 module and its open sessions. A goroutine may use a connection only
// while it holds all of those sessions.
type connection struct {
	slot       uint
	label      string
	serial     string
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
			Module: c.Module, Parameters: c.parameters(), Env: c.Env, Blocked: c.Blocked,
			Timeout: c.callTimeout(), Log: c.Log, Redact: []sensitive.Bytes{c.PIN, c.soPIN}, OnExit: lost,
		})
		m = process
	}
	if c.wrapModule != nil {
		m = c.wrapModule(m)
	}
	if c.ReadOnly {
		m = readOnlyModule{m, cmp.Or(c.Log, slog.Default())}
	}
	return namedCalls{m}, process, nil
}

func moduleLoadError(op string, err error) error {
	return fault.Wrap(fault.HSMUnavailable, op, "failed to load the PKCS#11 module", err)
}

func initialize(m p11.Module, op string) error {
	err := m.Initialize()
	if load, ok := errors.AsType[*subprocess.LoadError](err); ok {
		return moduleLoadError(op, load) // without the name of the call, which the module never received
	}
	return Explain(toFault(op, err))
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

	slot, info, err := c.findToken(m, op)
	if err != nil {
		return nil, err
	}
	if err := c.checkLogin(op, info.Flags); err != nil {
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
	conn := &connection{slot: slot, label: info.Label, profile: selected, mechanisms: selected.MechanismSet(mechanisms)}
	conn.serial = info.ManufacturerID + "/" + info.Model + "/" + info.SerialNumber
	for range n {
		s, err := m.OpenSession(slot, sessionFlags)
		if err != nil {
			return nil, toFault(op, err)
		}
		conn.sessions = append(conn.sessions, s)
	}
	if err := login(m, c, op, conn.sessions[0], info); err != nil {
		return nil, err
	}
	conn.profile, err = profileForModel(m, conn.sessions[0], selected, info.Model)
	return conn, toFault(op, err)
}

// finalizeQuietly finalizes a module, ignoring errors that mean the HSM is already unavailable.
func finalizeQuietly(m p11.Module) error {
	if err := m.Finalize(); classOf(err) != classUnavailable {
		return err
	}
	return nil
}

// selectProfile returns the configured profile, or else the built-in profile for the module's manufacturer.
func (c *Config) selectProfile(m p11.Module, token pkcs11.TokenInfo) (*Profile, error) {
	selected := c.Profile
	if selected == nil {
		info, err := m.GetInfo()
		if err != nil {
			return nil, err
		}
		selected = builtinProfiles().ForManufacturer(info.ManufacturerID, token.ManufacturerID)
	}
	if c.NoLogin {
		public := *selected
		public.PublicObjects = true
		return &public, nil
	}
	return selected, nil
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
