package hsm

import (
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/profile"
)

// Config says which token to use and how.
type Config struct {
	// Module is the path of the PKCS#11 library.
	Module string
	// Env holds additional environment variables, as KEY=value, for the PKCS#11 helper process. They override those
	// of this process. InProcess ignores them.
	Env []string
	// TokenLabel is the label of the token, at most 32 bytes. Slot numbers change, so there is no way to give one.
	TokenLabel string
	// NodeLabel is the label of the node key. Empty means cs-node. Nodes that share a token need cs-node-<suffix> with a suffix
	// of their own: lower-case letters, digits and hyphens, at most 64 bytes in all.
	NodeLabel string
	// PIN is the user PIN. The Token keeps a copy of its own.
	PIN secret.Bytes
	// Profile says how the module differs from the standard. If nil, it is chosen by the maker of the module.
	Profile *Profile
	// Parameters is what the module gets in pReserved of C_Initialize. Empty means those of Profile; most modules want none.
	Parameters string
	// Sessions is how many calls to the token may run at once, at most 1024. Zero means as the profile says, or fewer where the token
	// allows fewer.
	Sessions int
	// UnwrappedKeys is how many keys stay unwrapped in the token for their next use. Zero means 256; the most is 65536.
	UnwrappedKeys int
	// Wait bounds how long an operation waits for a session, and how long a health check may take. Zero means 2 s.
	Wait time.Duration
	// ProbeInterval is the time between two health checks of Run. Zero means 1 s.
	ProbeInterval time.Duration
	// AfterLogin, if set, runs after each login, the ones of recovery too, and after keys were made, brought in or deleted. Some
	// tokens are files of this host that a login or a new object rewrites: this is where they are made durable. Its error
	// fails the login or what was done with the keys.
	AfterLogin func() error
	// Generation, if set, returns the generation of the master key and the wrapping keys under which new keys of a tenant are made, or of the
	// cluster if that is empty. If nil, it is the first.
	Generation func(tenant string) uint32
	// CheckValue, if set, returns the check value that the cluster recorded for the master key of a generation, or nil
	// if it has none. A key with another check value is neither used nor deleted.
	CheckValue func(generation uint32) []byte
	// Cluster, if set, identifies the cluster that uses the HSM. If nil, new objects carry no cluster ID.
	Cluster func() Cluster
	// Log receives one record for each change of the token's health. If nil, slog.Default() is used.
	Log *slog.Logger

	// InProcess loads the library into this process instead of one of its own, where a fault of it ends this process.
	InProcess bool
	// Limit bounds each call to a module in a process of its own; to start it, to log in and to make a key pair may take twelve times as
	// long. A call that takes longer fails, and the process is replaced. Zero means 10 s.
	Limit time.Duration

	// soPIN is what InitToken gives the module beside PIN.
	soPIN secret.Bytes
	// noKeyCheck keeps the health check from consuming the faults that a test injects for another call.
	noKeyCheck bool
	// wrapModule lets tests put a fault injector between the Token and its module.
	wrapModule func(p11.Module) p11.Module
}

// DefaultSessions is how many calls to the token run at once unless Config or the profile says otherwise.
const DefaultSessions = 8

// defaultCallTimeout bounds a call to the module unless Config says otherwise.
const defaultCallTimeout = 10 * time.Second

const (
	maxTokenLabelBytes = 32 // CK_TOKEN_INFO.label, PKCS#11 v2.40 section 3.2
	maxNodeLabelBytes  = 64
	maxUnwrappedKeys   = 65536
)

var nodeLabelPattern = regexp.MustCompile(`^` + LabelNode + `(-[a-z0-9-]+)?$`)

// specs returns the keys of a token of this profile, with the label of this node's key. Without transfers the master key stays in
// its token for good.
func (c *Config) specs(p *Profile) []keySpec {
	own := slices.Clone(keySpecs)
	if !p.Wraps() {
		own = slices.DeleteFunc(own, func(s keySpec) bool { return s.label == LabelWrapPrivate || s.label == LabelWrapSecret })
	}
	for i := range own {
		if own[i].label == LabelNode {
			own[i].label = c.NodeLabel
		} else if !p.SupportsTransfer() {
			own[i].private.attributes = notExtractable(own[i].private.attributes)
		}
	}
	return own
}

func notExtractable(rows []attribute) []attribute {
	rows = slices.DeleteFunc(slices.Clone(rows), func(a attribute) bool { return a.typ == pkcs11.CKA_WRAP_WITH_TRUSTED })
	for i := range rows {
		if rows[i].typ == pkcs11.CKA_EXTRACTABLE {
			rows[i].want = false
		}
	}
	return rows
}

// withDefaults returns the configuration with every default filled in, or every problem in it.
func (c Config) withDefaults() (Config, error) {
	if c.NodeLabel == "" {
		c.NodeLabel = LabelNode
	}
	if c.UnwrappedKeys == 0 {
		c.UnwrappedKeys = 256
	}
	if c.Wait == 0 {
		c.Wait = 2 * time.Second
	}
	if c.ProbeInterval == 0 {
		c.ProbeInterval = time.Second
	}
	if c.Limit == 0 {
		c.Limit = defaultCallTimeout
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	var problems []error
	if c.Module == "" {
		problems = append(problems, errors.New("the path of the PKCS#11 module is missing"))
	}
	if err := checkLabel(c.TokenLabel); err != nil {
		problems = append(problems, err)
	}
	if !nodeLabelPattern.MatchString(c.NodeLabel) || len(c.NodeLabel) > maxNodeLabelBytes {
		problems = append(problems, errors.New("the label of the node key is neither cs-node nor cs-node- with a suffix of lower-case "+
			"letters, digits and hyphens, 64 bytes in all"))
	}
	if c.Sessions < 0 || c.Sessions > profile.MaxSessions {
		problems = append(problems, errors.New("the number of sessions is not between 0 and 1024"))
	}
	if c.UnwrappedKeys < 1 || c.UnwrappedKeys > maxUnwrappedKeys {
		problems = append(problems, errors.New("the number of unwrapped keys is not between 1 and 65536"))
	}
	if c.Wait < 0 || c.ProbeInterval < 0 || c.Limit < 0 {
		problems = append(problems, errors.New("a duration is negative"))
	}
	if len(problems) > 0 {
		return c, fault.Wrap(fault.Malformed, "hsm.Config", "the token's configuration is wrong", errors.Join(problems...))
	}
	return c, nil
}

func checkLabel(label string) error {
	if label == "" || len(label) > maxTokenLabelBytes || strings.TrimSpace(label) != label || strings.ContainsRune(label, 0) {
		return errors.New("the token's label must have 1 to 32 bytes and no space at either end")
	}
	return nil
}
