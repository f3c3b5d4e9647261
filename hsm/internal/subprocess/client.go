package subprocess

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
)

// Config configures the PKCS#11 helper process.
type Config struct {
	Module     string // path of the library
	Parameters string // for p11.Load
	// Env holds environment variables, as KEY=value, that override or extend those the child inherits.
	Env []string
	// Timeout is the time limit for each call. When a call times out, the helper process is killed and all running
	// calls fail. Slow calls, such as login and key pair generation, may take slowFactor times as long. While a slow
	// call is running, other calls do not time out.
	Timeout time.Duration
	// Blocked, if set, reports whether a slow call of another process has recently blocked the device. That suspends
	// timeouts too. It must not block.
	Blocked func(within time.Duration) bool
	// Log receives what the module writes to its standard output and error.
	Log *slog.Logger
	// Redact lists PINs that must not appear in the log. They must remain valid until Finalize returns.
	Redact []sensitive.Bytes
	// OnExit, if set, is called with the cause when the process exits between Initialize and Finalize.
	OnExit func(error)
	// Store marks the helper of a key store, which then has its own command line.
	Store bool
	// Context, if set, kills the process when it is canceled, even during Initialize.
	Context context.Context
}

const slowFactor = 12

// slow reports whether c may legitimately take a long time. Such calls generate a key pair or connect to a network HSM,
// which can stall if a member of the HSM cluster is unreachable.
func (c call) slow() bool {
	switch c {
	case callLoad, callInitialize, callLogin, callInitToken, callSetPIN, callGenerateKeyPair, callOpenStore:
		return true
	default:
		return false
	}
}

// Client implements p11.Module by forwarding calls to a helper process, which runs from Initialize to Finalize. The
// concurrency rules of p11.Module apply. If the process exits, every call fails with a LostError until the next
// Initialize.
type Client struct {
	config        Config
	timeout       atomic.Int64            // overrides config.Timeout unless zero
	keygenTimeout atomic.Int64            // see SetKeygenTimeout
	process       atomic.Pointer[process] // nil if not running
}

var _ p11.Module = (*Client)(nil)

// New returns a Client. Initialize starts its process.
func New(c Config) *Client { return &Client{config: c} }

// SetTimeout replaces Config.Timeout for later calls.
func (c *Client) SetTimeout(d time.Duration) { c.timeout.Store(int64(d)) }

// SetKeygenTimeout sets the time limit for key pair generation, which otherwise is that of any slow call.
func (c *Client) SetKeygenTimeout(d time.Duration) { c.keygenTimeout.Store(int64(d)) }

// limit returns the time limit for a call.
func (c *Client) limit(of call) time.Duration {
	limit := cmp.Or(time.Duration(c.timeout.Load()), c.config.Timeout)
	if of.slow() {
		limit *= slowFactor
	}
	if of == callGenerateKeyPair {
		return cmp.Or(time.Duration(c.keygenTimeout.Load()), limit)
	}
	return limit
}

// LostError means that the helper process exited before or during a call. It wraps CKR_CRYPTOKI_NOT_INITIALIZED, so it
// is handled like a removed device.
type LostError struct{ Cause error }

func (e *LostError) Error() string { return e.Cause.Error() }
func (e *LostError) Unwrap() []error {
	return []error{pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED), e.Cause}
}

// LoadError means that the helper process failed to start or to load the library.
type LoadError struct{ Cause error }

func (e *LoadError) Error() string { return e.Cause.Error() }
func (e *LoadError) Unwrap() error { return e.Cause }

// Initialize starts the process, which loads the library and calls C_Initialize.
func (c *Client) Initialize() error {
	if c.process.Load() != nil {
		return pkcs11.Error(pkcs11.CKR_CRYPTOKI_ALREADY_INITIALIZED)
	}

	p, err := c.load()
	if err != nil {
		return err
	}

	if _, err := p.call(&request{call: callInitialize}, c.limit(callInitialize)); err != nil {
		return p.abandon(err)
	}
	c.process.Store(p)
	return nil
}

// load starts a process that has loaded the library. Its error is a *LoadError.
func (c *Client) load() (*process, error) {
	p, err := start(&c.config)
	if err != nil {
		return nil, &LoadError{err}
	}

	load := &request{call: callLoad, data: []byte(c.config.Module), label: []byte(c.config.Parameters)}
	if _, err := p.call(load, c.limit(callLoad)); err != nil {
		return nil, p.abandon(&LoadError{err})
	}
	return p, nil
}

// Finalize calls C_Finalize and stops the process. It succeeds if the process has already exited.
func (c *Client) Finalize() error {
	p := c.process.Swap(nil)
	if p == nil {
		return pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	}
	p.expected.Store(true)
	_, err := p.call(&request{call: callFinalize}, c.limit(callFinalize))
	p.stop()
	if _, ok := errors.AsType[*LostError](err); ok {
		return nil
	}
	return err
}

// Kill kills the process immediately. Running calls fail as if the module had crashed.
func (c *Client) Kill(cause error) {
	if p := c.process.Load(); p != nil {
		p.terminate(cause)
	}
}

// Busy reports whether a slow call, such as login or key pair generation, is running or finished less than d ago. Many
// modules block all other calls during a slow one.
func (c *Client) Busy(d time.Duration) bool {
	p := c.process.Load()
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slowWithin(d)
}

// Working reports whether the module has replied within the last d, or has several calls, which may be waiting for each
// other.
func (c *Client) Working(d time.Duration) bool {
	p := c.process.Load()
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.calls) > 1 || time.Since(p.lastReply) < d
}

// Replied reports whether the module has replied within the last d.
func (c *Client) Replied(d time.Duration) bool {
	p := c.process.Load()
	if p == nil {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.lastReply) < d
}

// PID returns the helper's process ID, or zero if it is not running.
func (c *Client) PID() int {
	if p := c.process.Load(); p != nil {
		return p.pid
	}
	return 0
}

// Signal sends a signal to the helper process, to simulate an external fault.
func (c *Client) Signal(s syscall.Signal) error {
	if pid := c.PID(); pid != 0 {
		return syscall.Kill(pid, s)
	}
	return pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
}

func (c *Client) call(r *request) (*reply, error) {
	p := c.process.Load()
	if p == nil {
		return &reply{}, pkcs11.Error(pkcs11.CKR_CRYPTOKI_NOT_INITIALIZED)
	}
	return p.call(r, c.limit(r.call))
}

// read sends request r to the helper process and decodes the JSON struct in the reply.
func read[T any](c *Client, r *request) (v T, err error) {
	a, err := c.call(r)
	if err != nil {
		return v, err
	}
	return v, json.Unmarshal(a.structure, &v)
}

// The methods of p11.Module follow.

func (c *Client) GetInfo() (pkcs11.Info, error) {
	return read[pkcs11.Info](c, &request{call: callGetInfo})
}

func (c *Client) GetSlotList(present bool) ([]uint, error) {
	r := &request{call: callGetSlotList}
	if present {
		r.number = 1
	}
	a, err := c.call(r)
	return a.numbers, err
}

func (c *Client) GetTokenInfo(slot uint) (pkcs11.TokenInfo, error) {
	return read[pkcs11.TokenInfo](c, &request{call: callGetTokenInfo, slot: slot})
}

func (c *Client) GetMechanismList(slot uint) ([]uint, error) {
	a, err := c.call(&request{call: callGetMechanismList, slot: slot})
	return a.numbers, err
}

func (c *Client) GetMechanismInfo(slot, mechanism uint) (pkcs11.MechanismInfo, error) {
	return read[pkcs11.MechanismInfo](c, &request{call: callGetMechanismInfo, slot: slot, number: mechanism})
}

func (c *Client) InitToken(slot uint, soPIN []byte, label string) error {
	_, err := c.call(&request{call: callInitToken, slot: slot, data: soPIN, label: []byte(label)})
	return err
}

func (c *Client) InitPIN(s pkcs11.SessionHandle, pin []byte) error {
	_, err := c.call(&request{call: callInitPIN, session: s, data: pin})
	return err
}

func (c *Client) SetPIN(s pkcs11.SessionHandle, oldPIN, next []byte) error {
	_, err := c.call(&request{call: callSetPIN, session: s, data: oldPIN, label: next})
	return err
}

func (c *Client) OpenSession(slot, flags uint) (pkcs11.SessionHandle, error) {
	a, err := c.call(&request{call: callOpenSession, slot: slot, number: flags})
	return a.session, err
}

func (c *Client) CloseSession(s pkcs11.SessionHandle) error {
	_, err := c.call(&request{call: callCloseSession, session: s})
	return err
}

func (c *Client) Login(s pkcs11.SessionHandle, userType uint, pin []byte) error {
	_, err := c.call(&request{call: callLogin, session: s, number: userType, data: pin})
	return err
}

// SetRedact replaces Config.Redact. It may be called only while the module is finalized.
func (c *Client) SetRedact(pins ...sensitive.Bytes) { c.config.Redact = pins }

func (c *Client) Logout(s pkcs11.SessionHandle) error {
	_, err := c.call(&request{call: callLogout, session: s})
	return err
}

func (c *Client) Find(s pkcs11.SessionHandle, template []*pkcs11.Attribute) ([]pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callFind, session: s, template: template})
	return a.objects, err
}

func (c *Client) GetAttributeValue(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, template []*pkcs11.Attribute) (
	[]*pkcs11.Attribute, error) {
	a, err := c.call(&request{call: callGetAttributeValue, session: s, object: o, template: template})
	return a.template, err
}

func (c *Client) SetAttributeValue(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, template []*pkcs11.Attribute) error {
	_, err := c.call(&request{call: callSetAttributeValue, session: s, object: o, template: template})
	return err
}

func (c *Client) CreateObject(s pkcs11.SessionHandle, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callCreateObject, session: s, template: template})
	return a.object, err
}

func (c *Client) CopyObject(s pkcs11.SessionHandle, o pkcs11.ObjectHandle, template []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callCopyObject, session: s, object: o, template: template})
	return a.object, err
}

func (c *Client) DestroyObject(s pkcs11.SessionHandle, o pkcs11.ObjectHandle) error {
	_, err := c.call(&request{call: callDestroyObject, session: s, object: o})
	return err
}

func (c *Client) GenerateKey(s pkcs11.SessionHandle, m p11.Mechanism, template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callGenerateKey, session: s, mechanism: m, template: template})
	return a.object, err
}

func (c *Client) GenerateKeyPair(s pkcs11.SessionHandle, m p11.Mechanism, public, private []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callGenerateKeyPair, session: s, mechanism: m, public: public, template: private})
	return a.public, a.object, err
}

func (c *Client) WrapKey(s pkcs11.SessionHandle, m p11.Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	a, err := c.call(&request{call: callWrapKey, session: s, mechanism: m, object: wrapping, other: key})
	return a.data, err
}

func (c *Client) UnwrapKey(s pkcs11.SessionHandle, m p11.Mechanism, unwrapping pkcs11.ObjectHandle, wrapped []byte,
	template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callUnwrapKey, session: s, mechanism: m, object: unwrapping, data: wrapped, template: template})
	return a.object, err
}

func (c *Client) DeriveKey(s pkcs11.SessionHandle, m p11.Mechanism, base pkcs11.ObjectHandle, template []*pkcs11.Attribute) (
	pkcs11.ObjectHandle, error) {
	a, err := c.call(&request{call: callDeriveKey, session: s, mechanism: m, object: base, template: template})
	return a.object, err
}

func (c *Client) Sign(s pkcs11.SessionHandle, m p11.Mechanism, key pkcs11.ObjectHandle, data []byte) ([]byte, error) {
	a, err := c.call(&request{call: callSign, session: s, mechanism: m, object: key, data: data})
	return a.data, err
}

func (c *Client) Encrypt(s pkcs11.SessionHandle, m p11.Mechanism, key pkcs11.ObjectHandle, plaintext []byte) ([]byte, error) {
	a, err := c.call(&request{call: callEncrypt, session: s, mechanism: m, object: key, data: plaintext})
	if err == nil && m.GCM != nil {
		m.GCM.Nonce = a.nonce
	}
	return a.data, err
}

func (c *Client) Decrypt(s pkcs11.SessionHandle, m p11.Mechanism, key pkcs11.ObjectHandle, ciphertext []byte) ([]byte, error) {
	a, err := c.call(&request{call: callDecrypt, session: s, mechanism: m, object: key, data: ciphertext})
	return a.data, err
}

func (c *Client) GenerateRandom(s pkcs11.SessionHandle, n int) ([]byte, error) {
	a, err := c.call(&request{call: callGenerateRandom, session: s, number: uint(n)}) // #nosec G115 -- a length
	return a.data, err
}
