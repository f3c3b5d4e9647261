// Package rbac decides who may do what. A decision is a pure function of an authenticated subject, an action and the
// records it touches; nothing a ciphertext or a request says about itself takes part.
package rbac

import (
	"slices"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/directory"
)

// SubjectKind says what a subject is. The zero kind is unknown and may do nothing.
type SubjectKind uint8

// The kinds of subject.
const (
	KindUnknown SubjectKind = iota
	KindApplication
	KindUser
	// KindAppliance is the appliance itself: while it makes a new cluster, and for duties such as rotation by count. No
	// credential leads to it.
	KindAppliance
)

func (k SubjectKind) String() string {
	switch k {
	case KindApplication:
		return "application"
	case KindUser:
		return "user"
	case KindAppliance:
		return "appliance"
	default:
		return "unknown"
	}
}

// Subject is who makes a call, authenticated. It is immutable and shared by all calls made with one credential.
type Subject struct {
	Kind   SubjectKind
	ID     string
	Tenant string
	// Creator is the id of the user who made an application, with whom it shares what callers may hold at once.
	// Privileged means that a user has a role that may repair things, for which room is kept.
	Creator    string
	Privileged bool
	// Credential is the key id (applications) the token was signed with: the record must still carry it.
	Credential string
	// Session is the hash of the session token (users).
	Session [32]byte
	// IssuedAt is when the token of an application was issued, in Unix seconds. Certified tells that a client certificate
	// proved it instead, which is proved again on each connection.
	IssuedAt      int64
	ByCertificate bool
	// Token is the SHA-256 of the access token, and Family the family of refresh tokens that it came from: both can be revoked.
	Token  [32]byte
	Family string
	// AllowedContexts limits an application to these contexts whatever its record grants. Nil means not narrowed.
	AllowedContexts []string
	Expires         time.Time
}

// ApplicationMay reports whether an application may do an action on a context of its tenant: its record must grant the
// use and its token must not exclude the context. The context is empty for an action that has none.
func ApplicationMay(s *Subject, app *directory.Application, a Action, context string) bool {
	need := rows[a].allowed & applications
	if need == anyApp {
		return true
	}
	if s.AllowedContexts != nil && !slices.Contains(s.AllowedContexts, context) {
		return false
	}
	g, ok := app.Grant(context)
	if !ok {
		return false
	}
	switch need {
	case appEncrypt:
		return g.Encrypt
	case appDecrypt:
		return g.Decrypt
	case appEither:
		return g.Encrypt || g.Decrypt
	case appBoth:
		return g.Encrypt && g.Decrypt
	default:
		return false
	}
}

// CheckAlgorithm reports whether a context's algorithm policy lets a request take another algorithm than the context's
// own, and what the caller reads about it.
func CheckAlgorithm(c *directory.Context, row algs.Row) (warning string, allowed bool) {
	var violation string
	switch {
	case row.SecurityBits < c.MinimumBits:
		violation = "has less strength than the context's policy asks for"
	case c.QuantumSafe && !row.QuantumSafe:
		violation = "is not quantum-safe, as the context's policy asks"
	case len(c.Ciphers) != 0 && !slices.Contains(c.Ciphers, row.Cipher()):
		violation = "is not made of a cipher that the context's policy lists"
	case len(c.Modes) != 0 && !slices.Contains(c.Modes, row.Mode()):
		violation = "is not in a mode that the context's policy lists"
	case row.Name != c.Algorithm && !policyListsAlgorithm(c, row.Name):
		violation = "is not one that the context's policy lists"
	default:
		return "", true
	}
	switch c.Enforcement {
	case directory.EnforceNone:
		return "", true
	case directory.EnforceWarn:
		return string(row.Name) + " " + violation, true
	default:
		return "", false
	}
}

// policyListsAlgorithm reports whether a policy names an algorithm, or names none and is content with ciphers and
// modes.
func policyListsAlgorithm(c *directory.Context, name algs.Name) bool {
	if len(c.Allowed) == 0 {
		return len(c.Ciphers)+len(c.Modes) != 0
	}
	return slices.Contains(c.Allowed, name)
}
