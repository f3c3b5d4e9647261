package ldap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/users"
)

// Audit causes for a user whom the directory denies. See appliance/docs/operate/ldap.md.
const (
	causeUser       = users.CauseNoEntry
	causeAttributes = users.CauseAttributes

	causePassword  fault.Cause = "password"         // the directory rejected the bind
	causeAmbiguous fault.Cause = "ambiguous"        // several entries match
	causeDisabled  fault.Cause = "account-disabled" // the entry is disabled
	causeExpired   fault.Cause = "account-expired"  // the entry is outside its validity period
	causeGroups    fault.Cause = "groups"           // the groups exceed maxGroups or maxDepth
)

// maxLogins limits the connections that concurrent logins hold.
const maxLogins = 32

// Directory is a set of servers with the same entries. It is safe for concurrent use.
type Directory struct {
	cfg       Config
	servers   []server
	mapping   mapping
	problems  atomic.Pointer[[]string] // of the last lookup
	logins    chan struct{}            // semaphore
	preferred atomic.Int64             // index of the server that a login tries first
}

// New validates the configuration and returns a Directory. It contacts no server, so an outage does not prevent a node
// from starting.
func New(c Config) (*Directory, error) {
	if err := errors.Join(c.Problems()...); err != nil {
		return nil, err
	}
	d := &Directory{cfg: c.withDefaults(), logins: make(chan struct{}, maxLogins)}
	d.mapping.seen = map[membership]time.Time{}
	for _, text := range c.URLs {
		s, _ := parseServer(text)
		d.servers = append(d.servers, s)
	}
	return d, nil
}

// Authenticate implements users.Directory. It finds the user with the service account and then binds as that user.
func (d *Directory) Authenticate(ctx context.Context, name string, password []byte) (users.DirectoryUser, error) {
	if len(password) == 0 { // servers treat such a bind as anonymous and report success (RFC 4513 section 5.1.2)
		return users.DirectoryUser{Denied: causePassword}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, LoginTimeout)
	defer cancel()
	select {
	case d.logins <- struct{}{}:
		defer func() { <-d.logins }()
	case <-ctx.Done():
		return users.DirectoryUser{}, fmt.Errorf("%d logins are waiting for the directory: %w", maxLogins, ctx.Err())
	}
	var user users.DirectoryUser
	err := d.withServer(ctx, int(d.preferred.Load()), func(c *conn) (err error) {
		if user, err = d.authenticate(c, name, password); isRefusal(err) {
			return fmt.Errorf("%w: %w", users.ErrUserRefused, err)
		}
		return err
	})
	if err != nil {
		return users.DirectoryUser{}, err
	}
	return user, nil
}

func (d *Directory) authenticate(c *conn, name string, password []byte) (users.DirectoryUser, error) {
	entry, user, err := c.findByName(name)
	if goldap.IsErrorAnyOf(err, goldap.LDAPResultInvalidAttributeSyntax, goldap.LDAPResultInvalidDNSyntax) {
		user.Denied = causeUser // no entry can have this name
	} else if err != nil {
		return user, err
	}
	// For a denied user, bind to an entry that does not exist, so that every failed login makes the same requests.
	dn, secret := "cn="+rand.Text()+","+d.cfg.BaseDN, []byte(rand.Text())
	if user.Denied == "" {
		dn, secret = entry.DN, password
	}
	c.final = true
	err = c.bind(dn, secret)
	switch {
	case err != nil && !isRefusal(err):
		return user, fmt.Errorf("bind as the user: %w", err)
	case user.Denied != "":
		return user, nil
	case err != nil:
		user.Denied = causePassword
		return user, nil
	}
	if err := c.bindService(); err != nil {
		return user, err
	}
	err = d.assignRoles(c, entry, &user)
	return user, err
}

// findUser returns the only user who matches a filter. The entry is nil if there is none or more than one.
func (c *conn) findUser(filter string) (*goldap.Entry, users.DirectoryUser, error) {
	attributes := slices.Concat(c.cfg.NameAttributes, []string{c.cfg.IDAttribute}, accountAttributes)
	entries, err := c.search(c.cfg.BaseDN, goldap.ScopeWholeSubtree, "(&"+c.cfg.UserFilter+filter+")", 2, attributes)
	switch {
	case errors.Is(err, errTooMany), len(entries) > 1:
		return nil, users.DirectoryUser{Denied: causeAmbiguous}, nil
	case err != nil:
		return nil, users.DirectoryUser{}, err
	case len(entries) == 0:
		return nil, users.DirectoryUser{Denied: causeUser}, nil
	}
	return entries[0], c.cfg.userOf(entries[0], time.Now()), nil
}
