// Package rbac implements role-based access control. A decision is a pure function of the authenticated subject, the
// action and the stored records involved. Claims made by a ciphertext or request play no part.
package rbac

import (
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// SubjectKind is the type of a subject. The zero value has no permissions.
type SubjectKind uint8

// Subject kinds.
const (
	KindUnknown SubjectKind = iota
	KindApplication
	KindUser
	// KindAppliance is the appliance itself, during initial setup and in internal tasks such as usage-based rotation.
	// No credential authenticates as it.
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

// ServiceUserKind is the subject kind in the audit records of a service user.
const ServiceUserKind = "service-user"

// Subject is an authenticated caller. It is immutable and shared by all calls that use the same credential.
type Subject struct {
	Kind   SubjectKind
	ID     string
	Tenant string
	// Creator is the ID of the user who created the application. The user and their applications share a resource
	// quota. Privileged is set for users who may use the quota reserved for administrators and operators.
	Creator    string
	Privileged bool
	// Credential is the ID of the key that signed an application's access token. The token is accepted only while that
	// key is still the application's current key or, if ByClientKey is set, one of its client keys.
	Credential  string
	ByClientKey bool
	// Session is the hash of a user's session token.
	Session [32]byte
	// Service is set for a service user. Credential is then the ID of the credential that it presented.
	Service bool
	// IssuedAt is when an application's access token was issued, in Unix seconds. ByCertificate is set if the
	// application authenticated with a client certificate instead of a token. The certificate is verified on every
	// connection.
	IssuedAt      int64
	ByCertificate bool
	// AfterSetback is set if the access token was issued while its node's clock was repeating a period.
	AfterSetback bool
	// Token is the SHA-256 hash of the access token. Family is the ID of the refresh token family (a chain of rotated
	// refresh tokens) through which it was issued. Revoking either one invalidates the access token.
	Token  [32]byte
	Family string
	// AllowedContexts, if not nil, restricts an application to these contexts, regardless of its grants.
	AllowedContexts []string
	Expires         time.Time
	// Workload is set if the application authenticated with the token of a trusted issuer. Credential is then the ID
	// of the workload binding.
	Workload *Workload
	// Opaque is set if the application authenticated with an opaque token. Credential is then the token's ID.
	Opaque bool
}

// Workload describes the verified token of a trusted issuer.
type Workload struct {
	Subject string // the sub claim, with secrets redacted
	// StaticKey is the issuer's key that verified the token, or nil if that key came from discovery.
	StaticKey *entity.IssuerKey
	// Epoch is the store's epoch at verification. Together with VerifiedAt, it limits how long the result is cached.
	Epoch      uint64
	VerifiedAt time.Time
}

// ApplicationMay reports whether an application may perform an action in a context of its tenant. The application must
// have the required grant, and its access token must not exclude the context. context is empty for actions that do not
// involve a context.
func ApplicationMay(s *Subject, app *entity.Application, a Action, context string) bool {
	need := rows[a].allowed & applications
	if need == anyApp {
		return true
	}
	if s.AllowedContexts != nil && !slices.Contains(s.AllowedContexts, context) {
		name, namesake := entity.SharedName(context)
		if !namesake || need != appDecrypt && need != appEither && need != appAny || !ApplicationMay(s, app, a, name) {
			return false
		}
	}
	if _, ok := app.SigningGrant(context); ok && (need == appSigning || need == appAnyOrSigning) {
		return true
	}
	g, ok := app.EffectiveGrant(context)
	if !ok {
		return false
	}
	switch need {
	case appManage:
		return app.Manages(context)
	case appAny, appAnyOrSigning:
		return g.Encrypt || g.Decrypt || app.Manages(context)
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

// ApplicationMayKey is like ApplicationMay for a named key. Only the permissions that extend to named keys count; see
// entity.KeyCoverage.
func ApplicationMayKey(s *Subject, app *entity.Application, a Action, k *keys.NamedKey) bool {
	return ApplicationMay(s, app.ForNamedKey(k.CreatedBy), a, k.Context)
}

// ApplicationMaySecret reports whether an application may perform an action on a secret of its tenant. An access token
// that is restricted to a list of contexts gives no access to secrets.
func ApplicationMaySecret(s *Subject, app *entity.Application, a Action, store, path string) bool {
	if s.AllowedContexts != nil {
		return false
	}
	read, write := app.SecretAccess(store, path)
	switch rows[a].allowed & applications {
	case appReadSecret:
		return read
	case appWriteSecret:
		return write
	case appAnySecret:
		return read || write
	default:
		return false
	}
}

// ApplicationMayList reports whether an application has a grant for any path that starts with dir in a secret store. The
// application may then list dir, but must see only the entries for which it has a grant.
func ApplicationMayList(s *Subject, app *entity.Application, store, dir string) bool {
	return s.AllowedContexts == nil &&
		slices.ContainsFunc(app.SecretGrants, func(g entity.SecretGrant) bool { return g.Reaches(store, dir) })
}

// ApplicationMayTarget is ApplicationMay for a context and ApplicationMaySecret for a secret. If the action only reads
// metadata and the path is empty or ends in a slash, it is ApplicationMayList.
func ApplicationMayTarget(s *Subject, app *entity.Application, a Action, t entity.Target) bool {
	switch {
	case t.Store == "":
		return ApplicationMay(s, app, a, t.Context)
	case rows[a].allowed&applications == appAnySecret && (t.Path == "" || strings.HasSuffix(t.Path, "/")):
		return ApplicationMayList(s, app, t.Store, t.Path)
	default:
		return ApplicationMaySecret(s, app, a, t.Store, t.Path)
	}
}

// ApplicationMayAnywhere reports whether an application may perform an action on at least one context or secret.
func ApplicationMayAnywhere(s *Subject, app *entity.Application, a Action) bool {
	may := func(context string) bool { return ApplicationMay(s, app, a, context) }
	return may("") || slices.ContainsFunc(s.AllowedContexts, may) ||
		slices.ContainsFunc(app.Grants, func(g entity.Grant) bool { return may(g.Context) }) ||
		slices.ContainsFunc(app.SigningGrants, func(g entity.SigningGrant) bool { return may(g.Context) }) ||
		slices.ContainsFunc(app.PrefixGrants, func(g entity.PrefixGrant) bool { return may(g.Prefix) }) ||
		slices.ContainsFunc(app.SecretGrants, func(g entity.SecretGrant) bool {
			return ApplicationMaySecret(s, app, a, g.Store, g.Path)
		})
}

// WithinPrefixGrant reports whether a prefix grant covers a name, and the application may perform the action on it. Such
// an application may learn that nothing has this name.
func WithinPrefixGrant(s *Subject, app *entity.Application, a Action, name string) bool {
	return slices.ContainsFunc(app.PrefixGrants, func(g entity.PrefixGrant) bool { return g.Covers(name) }) &&
		ApplicationMay(s, app, a, name)
}

// CheckAlgorithm reports whether a context's algorithm policy allows an algorithm. If the algorithm violates a policy
// whose enforcement level is "warn", it is allowed, and the returned warning describes the violation.
func CheckAlgorithm(c *entity.Context, row algs.Row) (warning string, allowed bool) {
	violation := c.AlgorithmViolation(row)
	if violation == "" {
		return "", true
	}
	switch c.Enforcement {
	case entity.EnforceNone:
		return "", true
	case entity.EnforceWarn:
		return string(row.Name) + " " + violation, true
	default:
		return "", false
	}
}
