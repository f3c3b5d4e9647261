package hsm

import (
	"cmp"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Config selects an HSM and configures the connection to it.
type Config struct {
	// Module is the path of the PKCS#11 library.
	Module string
	// Env holds additional environment variables, as KEY=value, for the PKCS#11 helper process. They override those
	// of this process. InProcess ignores them.
	Env []string
	// TokenLabel, TokenSerial and Slot select the PKCS#11 token by label (at most 32 bytes), serial number and slot ID.
	// At least one must be set, and exactly one token must match all that are set.
	TokenLabel  string
	TokenSerial string
	Slot        *uint
	// TokenManufacturer and TokenModel must also match if they are set.
	TokenManufacturer, TokenModel string
	// NodeLabel is the label of the node key. The default is cs-node. Nodes that share an HSM must each use
	// cs-node-<suffix> with a unique suffix of lowercase letters, digits and hyphens. The label is at most 64 bytes.
	NodeLabel string
	// NodeID lets a node recognize its own join keys after a restart. If it is empty, NodeLabel and the cluster ID do.
	NodeID string
	// PIN is the user PIN. Open makes its own copy.
	PIN sensitive.Bytes
	// ReadPIN, if set, returns the current PIN. The Token calls it before each login after the first, and periodically
	// while the HSM rejects the PIN. The Token zeroizes the result.
	ReadPIN func() (sensitive.Bytes, error)
	// VerifyPIN makes the HSM check the PIN at the first login even if the module is already logged in, which otherwise
	// counts as a successful login.
	VerifyPIN bool
	// UserType is the CK_USER_TYPE for C_Login. Zero means CKU_USER.
	UserType uint
	// NoLogin skips C_Login, for a PKCS#11 token that does not require it.
	NoLogin bool
	// Profile describes how the module deviates from the PKCS#11 standard. If nil, a profile is selected by the
	// module's manufacturer ID.
	Profile *Profile
	// Parameters is passed to C_Initialize in pReserved. If empty, Profile.Parameters is used. Most modules need none.
	Parameters string
	// Sessions is the maximum number of concurrent HSM calls, at most 1024. Zero selects the profile's default, capped
	// by the HSM's session limit.
	Sessions int
	// UnwrappedKeys is the number of unwrapped keys cached in the HSM, at most 65536. Zero means 256.
	UnwrappedKeys int
	// Wait is the timeout for acquiring a session. Zero means 2 s, or a longer call timeout that Limit or the profile
	// sets. A health check may take the longer of Wait and that call timeout, or 10 s if neither is set.
	Wait time.Duration
	// ProbeInterval is the interval between health checks in Run. Zero means 1 s.
	ProbeInterval time.Duration
	// AfterLogin, if set, runs after every login, including logins during recovery. It also runs after keys are
	// generated, imported or deleted. File-backed tokens such as SoftHSM2 rewrite their files at these points, so the
	// hook should sync those files to disk. If it returns an error, the login or key operation fails.
	AfterLogin func() error
	// Generation, if set, returns the number of the key generation (a master key and its two wrapping keys) that
	// protects a tenant's new keys. An empty tenant selects the cluster-wide generation. If Generation is nil,
	// generation 1 is used.
	Generation func(tenant string) uint32
	// CheckValue, if set, returns the key check value that the cluster recorded for the master key of a generation, or
	// nil if none is recorded. If the HSM holds a master key with a different check value, that key is neither used nor
	// deleted.
	CheckValue func(generation uint32) []byte
	// ExpectedGenerations, if set, returns master key generations that every load looks up by label. If complete is
	// false or the function is nil, the first load also reads the label of every secret key in the HSM.
	ExpectedGenerations func() (generations []uint32, complete bool)
	// Cluster, if set, identifies the cluster that uses the HSM. If it is nil, new HSM objects are not tagged with a
	// cluster ID.
	Cluster func() Cluster
	// ReadOnly protects an HSM that a recovery drill shares with production. Creating or changing a persistent object or
	// a PIN fails with ErrReadOnly, and deleting a persistent object does nothing.
	ReadOnly bool
	// Log receives a record for each change in HSM health. If nil, slog.Default() is used.
	Log *slog.Logger

	// InProcess loads the library into this process instead of a PKCS#11 helper process. A crash in the library then
	// terminates this process.
	InProcess bool
	// Limit is the timeout for each call to the PKCS#11 helper process. Startup and login may take twelve times as long,
	// and key pair generation has Profile.KeygenTimeout. When a call times out, it fails and the helper process is
	// restarted. Zero selects the profile's call timeout, or else 10 s.
	Limit time.Duration
	// Blocked, if set, is the Token.BlockedWithin of an HSM that may be the same device as a Store. While it returns
	// true, calls do not time out. Open replaces it.
	Blocked func(within time.Duration) bool

	// soPIN is a second PIN to redact from the module's output, such as the security officer PIN in InitTokenWith.
	soPIN sensitive.Bytes
	// officer means that PIN is the security officer PIN, which has its own login history.
	officer bool
	// publicSession allows NoLogin even if the PKCS#11 token requires a login, because only public objects are used.
	publicSession bool
	// optionalLogin means that the caller can do without the login, which must then not risk a PIN attempt.
	optionalLogin bool
	// noKeyCheck disables the part of the periodic health check that looks for the wrapping keys and for master keys
	// after generation 1. Tests set it so that a health check does not consume a fault that was injected for another
	// call.
	noKeyCheck bool
	// testKeys means that the Token runs in the probe's sandbox, so none of its keys protects data.
	testKeys bool
	// wrapModule inserts the probe's sandbox, or a test's fault injector, between the Token and its module.
	wrapModule func(p11.Module) p11.Module
}

// DefaultSessions is the number of concurrent HSM calls if neither Config nor the profile sets one.
const DefaultSessions = 8

// Defaults for Config.Limit and Config.Wait.
const (
	defaultCallTimeout = 10 * time.Second
	defaultWait        = 2 * time.Second
)

// callTimeout returns the call timeout that applies until the profile is detected.
func (c *Config) callTimeout() time.Duration {
	if c.Profile != nil {
		return cmp.Or(c.Limit, c.Profile.CallTimeout, defaultCallTimeout)
	}
	return cmp.Or(c.Limit, defaultCallTimeout)
}

const (
	maxTokenLabelBytes = 32 // CK_TOKEN_INFO.label, PKCS#11 v2.40 section 3.2
	maxNodeLabelBytes  = 64
	maxUnwrappedKeys   = 65536
)

var nodeLabelPattern = regexp.MustCompile(`^` + LabelNode + `(-[a-z0-9-]+)?$`)

// specs describes the persistent keys that an HSM with profile p must hold, with Config.NodeLabel as the label of the
// node key. If the profile does not support key transfer between HSMs, the master and wrapping keys are
// non-extractable, unless the vendor utility needs an extractable key for backups.
func (c *Config) specs(p *Profile) []keySpec {
	own := slices.Clone(keySpecs)
	if !p.Wraps() {
		own = slices.DeleteFunc(own, func(s keySpec) bool { return s.label == LabelWrapPrivate || s.label == LabelWrapSecret })
	}
	for i := range own {
		if own[i].label == LabelNode {
			own[i].label = c.NodeLabel
		} else if !p.SupportsTransfer() {
			own[i].private.attributes = withoutTransfer(own[i].private.attributes, p.Exportable)
		}
	}
	return own
}

// withoutTransfer adapts the attributes of a master or wrapping key to an HSM without key transfer.
func withoutTransfer(rows []attribute, extractable bool) []attribute {
	rows = slices.DeleteFunc(slices.Clone(rows), func(a attribute) bool { return a.typ == pkcs11.CKA_WRAP_WITH_TRUSTED })
	for i := range rows {
		if rows[i].typ == pkcs11.CKA_EXTRACTABLE {
			rows[i].want = extractable
		}
	}
	return rows
}

// withDefaults returns the configuration with defaults applied, or an error that lists every invalid setting.
func (c Config) withDefaults() (Config, error) {
	if c.NodeLabel == "" {
		c.NodeLabel = LabelNode
	}
	if c.UnwrappedKeys == 0 {
		c.UnwrappedKeys = 256
	}
	if c.ProbeInterval == 0 {
		c.ProbeInterval = time.Second
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	var problems []error
	if c.Module == "" {
		problems = append(problems, errors.New("the PKCS#11 module path is required"))
	}
	if err := checkLabel(c.TokenLabel); err != nil && (c.TokenLabel != "" || c.TokenSerial == "" && c.Slot == nil) {
		problems = append(problems, err)
	}
	if !nodeLabelPattern.MatchString(c.NodeLabel) || len(c.NodeLabel) > maxNodeLabelBytes {
		problems = append(problems, errors.New("the node key label must be cs-node or cs-node-SUFFIX (at most 64 bytes); "+
			"SUFFIX may contain lowercase letters, digits and hyphens"))
	}
	if c.Sessions < 0 || c.Sessions > profile.MaxSessions {
		problems = append(problems, errors.New("the number of sessions must be between 0 and 1024"))
	}
	if c.UnwrappedKeys < 1 || c.UnwrappedKeys > maxUnwrappedKeys {
		problems = append(problems, errors.New("the limit on unwrapped keys must be between 1 and 65536"))
	}
	if c.Wait < 0 || c.ProbeInterval < 0 || c.Limit < 0 {
		problems = append(problems, errors.New("timeouts and intervals must not be negative"))
	}
	if len(problems) > 0 {
		return c, fault.Wrap(fault.Malformed, "hsm.Config", "invalid HSM configuration", errors.Join(problems...))
	}
	return c, nil
}

func checkLabel(label string) error {
	if label == "" || len(label) > maxTokenLabelBytes || strings.TrimSpace(label) != label || strings.ContainsRune(label, 0) {
		return errors.New("the PKCS#11 token label must be 1 to 32 bytes with no leading or trailing spaces")
	}
	return nil
}
