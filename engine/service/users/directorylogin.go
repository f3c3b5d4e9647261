package users

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// Directory is an LDAP directory. An error from a method means that the directory gave no usable response, and
// says nothing about the user.
type Directory interface {
	// Authenticate verifies a user's name and password.
	Authenticate(ctx context.Context, name string, password []byte) (DirectoryUser, error)
	// Lookup returns the current state of each subject, in order. With an error, it returns the results obtained so
	// far, or nil. Without subjects, it only tests the connection and the configuration.
	Lookup(ctx context.Context, subjects []string) ([]DirectoryUser, error)
	// Problems returns the mistakes in the configuration that Lookup last found, such as a missing group.
	Problems() []string
}

// ErrUserRefused marks an error of Directory.Authenticate that concerns only one user, and so is no outage.
var ErrUserRefused = errors.New("the server refused a search")

// Causes with which a Directory denies a user whose entry it cannot see.
const (
	CauseNoEntry                = causeUser    // no entry matches
	CauseAttributes fault.Cause = "attributes" // the entry's ID or status cannot be read
)

// DirectoryUser is a directory's response about one user.
type DirectoryUser struct {
	// Denied is the audit cause if the user must not have access. The other fields may then be empty.
	Denied fault.Cause
	// Subject is the entry's immutable ID.
	Subject                  string
	Name, DisplayName, Email string
	Roles                    []entity.Role
	// Presumed means that Roles includes those of a group that has become unreadable.
	Presumed bool
	// Unchecked means that a lookup has no result for the user. The other fields are then empty.
	Unchecked bool
}

// Missing reports whether the user's entry is absent or unreadable.
func (u *DirectoryUser) Missing() bool {
	return u.Denied == CauseNoEntry || u.Denied == CauseAttributes
}

// directoryIssuerPrefix starts the User.Issuer of directory users. The provider's name follows it.
const directoryIssuerPrefix = "ldap:"

// DirectoryProvider is an identity provider that verifies the passwords of one tenant's users.
type DirectoryProvider struct {
	Name      string
	Tenant    string // tenant name
	Directory Directory
	Rules     ProviderRules
	// CheckInterval is the time within which a change in the directory must take effect.
	CheckInterval time.Duration
	// OutageGrace is how long a user keeps their sessions after the directory last confirmed the user.
	OutageGrace time.Duration

	unavailable, usersLost, misconfigured, incomplete atomic.Bool

	checking  sync.Mutex           // held during a check; guards the fields below
	checks    map[string]userCheck // by user ID
	lostSince time.Time            // when this node noticed the loss of all users; zero if there is none
	problems  []string             // of the last check
}

// userCheck is what the checks on this node have learned about a user.
type userCheck struct {
	checked   time.Time // of the last result
	confirmed time.Time // of the last result that confirmed the user's access
	missing   bool      // in the last result
}

func (d *DirectoryProvider) issuer() string { return directoryIssuerPrefix + d.Name }

func (d *DirectoryProvider) identity(u *DirectoryUser) *Identity {
	principal := &Identity{
		Provider: d.Name, Tenant: d.Tenant, Issuer: d.issuer(), Subject: u.Subject, Username: norm.NFC.String(u.Name),
		Name: u.DisplayName, Roles: u.Roles, Rules: d.Rules,
	}
	if validEmail(u.Email) {
		principal.Email = u.Email
	}
	return principal
}

// SetDirectories replaces the directory providers, at most one per tenant.
func (s *Service) SetDirectories(list []*DirectoryProvider) { s.directories.Store(&list) }

// Directories returns the directory providers. The caller must not modify the list.
func (s *Service) Directories() []*DirectoryProvider {
	if list := s.directories.Load(); list != nil {
		return *list
	}
	return nil
}

// directoryOf returns the directory provider of the tenant with the given name, or nil.
func (s *Service) directoryOf(tenant string) *DirectoryProvider {
	for _, d := range s.Directories() {
		if d.Tenant == tenant {
			return d
		}
	}
	return nil
}

// FoldName returns the form in which directory user names are compared.
func FoldName(name string) string { return entity.FoldName(name) }

// isLocalName reports whether a name is that of a local user, ignoring the differences that a directory ignores.
func isLocalName(tenant usecase.TenantView, name string) bool {
	return len(tenant.LocalUsersNamed(name)) > 0
}

// loginWithDirectory continues a login that the local password check has denied with the given error. It reports the
// outcome to the login throttle.
//
// The name and password of a local user never reach the directory. Random values are sent in their place, so that
// neither the response time nor the error during an outage reveals which names are local.
func (s *Service) loginWithDirectory(
	ctx context.Context, c *usecase.Call, r *audit.Record, d *DirectoryProvider, in *LoginRequest,
	attempter usecase.Attempter, denial error,
) (info SessionInfo, err error) {
	defer func() {
		if err == nil {
			s.base.AttemptSucceeded(attempter)
		} else {
			s.base.AttemptFailed(attempter)
		}
	}()
	name, pass := in.Name, in.Password
	// A server could respond to control characters with an error, which would count as an outage.
	withheld := isLocalName(s.store.View().Tenant(r.Tenant), name) || strings.ContainsFunc(name, unicode.IsControl)
	if withheld {
		name, pass = usecase.RandomID(), []byte(usecase.RandomID())
	}
	found, err := d.Directory.Authenticate(ctx, name, pass)
	if ctx.Err() == nil { // a client that disconnects is no outage
		s.noteDirectoryResult(d, err)
	}
	switch {
	case err != nil && withheld:
		return info, s.base.Finish(c, r, directoryUnavailable(fault.CauseOf(denial)))
	case err != nil:
		return info, s.base.Finish(c, r, directoryUnavailable(causeDirectory))
	case withheld:
		return info, s.base.Finish(c, r, denial)
	}
	if ValidUserName(found.Name) {
		usecase.NameAccount(r, rbac.KindUser.String(), found.Name)
	}
	if found.Denied != "" {
		return info, s.base.Finish(c, r, signInDenied(found.Denied))
	}
	return s.signIn(ctx, c, r, d.identity(&found), in.Session)
}

func directoryUnavailable(cause fault.Cause) error {
	return fault.Wrap(fault.Unavailable, "engine.sign-in", "login failed, and the directory is unavailable; retry "+
		"later, or check the name and password if the account is local", cause)
}
