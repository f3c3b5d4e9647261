package ldap

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/sensitive"
)

// conn is a TLS connection to one server. It is not safe for concurrent use.
type conn struct {
	cfg      *Config
	server   server
	roots    *x509.CertPool
	raw      net.Conn
	ldap     *goldap.Conn
	password sensitive.Bytes // of the service account
	// final is set once a password has been submitted for a user. The login must then not continue on another server,
	// where a wrong password would count toward the account's lockout a second time.
	final bool
}

// withServer calls work with a connection that is bound as the service account. It tries each server once, starting at
// the given index, until work succeeds.
func (d *Directory) withServer(ctx context.Context, first int, work func(*conn) error) error {
	password, roots, err := d.cfg.Credentials()
	defer password.Destroy()
	if err != nil {
		return err
	}
	var errs []error
	for i := range d.servers {
		at := (first + i) % len(d.servers)
		c := &conn{cfg: &d.cfg, server: d.servers[at], roots: roots, password: password}
		err := c.run(ctx, work)
		if err == nil {
			d.preferred.Store(int64(at))
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", d.servers[at].url, err))
		d.preferred.CompareAndSwap(int64(at), int64((at+1)%len(d.servers)))
		if c.final || ctx.Err() != nil {
			break
		}
	}
	return errors.Join(errs...)
}

// sibling returns an unconnected conn for the same server.
func (c *conn) sibling() *conn {
	return &conn{cfg: c.cfg, server: c.server, roots: c.roots, password: c.password}
}

// run connects to a server, calls work and closes the connection.
func (c *conn) run(ctx context.Context, work func(*conn) error) (err error) {
	s := c.server
	if c.raw, err = (&net.Dialer{Timeout: c.cfg.Timeout}).DialContext(ctx, "tcp", s.address); err != nil {
		return err
	}
	defer func() { _ = c.raw.Close() }()
	defer context.AfterFunc(ctx, func() { _ = c.raw.Close() })()
	config := &tls.Config{ServerName: s.host, RootCAs: c.roots, MinVersion: tls.VersionTLS12}
	c.extendDeadline()
	transport := c.raw
	if !s.startTLS {
		secure := tls.Client(c.raw, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return fmt.Errorf("TLS handshake: %w", err)
		}
		transport = secure
	}
	c.ldap = goldap.NewConn(transport, !s.startTLS)
	c.ldap.Start()
	defer func() { _ = c.ldap.Close() }()
	if s.startTLS {
		if err := c.ldap.StartTLS(config); err != nil {
			return fmt.Errorf("StartTLS: %w", err)
		}
	}
	if err := c.bindService(); err != nil {
		return err
	}
	if err := c.checkBases(); err != nil {
		return err
	}
	return work(c)
}

// extendDeadline gives the server the configured timeout for the next request.
func (c *conn) extendDeadline() {
	_ = c.raw.SetDeadline(time.Now().Add(c.cfg.Timeout)) // fails only on a closed connection, as the request then does
}

func (c *conn) bind(dn string, password []byte) error {
	c.extendDeadline()
	return c.ldap.Bind(dn, string(password)) // Bind rejects an empty password without sending it
}

func (c *conn) bindService() error {
	if err := c.bind(c.cfg.BindDN, c.password.Reveal()); err != nil {
		return fmt.Errorf("bind as the service account %q: %w", c.cfg.BindDN, err)
	}
	return nil
}

// checkBases verifies that the service account can read the search bases. Otherwise a server that has lost its data or
// the account's permissions would appear to report that every user was deleted.
func (c *conn) checkBases() error {
	for _, base := range slices.Compact([]string{c.cfg.BaseDN, c.cfg.GroupBaseDN}) {
		entries, err := c.search(base, goldap.ScopeBaseObject, "(objectClass=*)", 1, noAttributes)
		if err != nil {
			return err
		}
		if len(entries) == 0 {
			return fmt.Errorf("the service account cannot read %q", base)
		}
	}
	return nil
}

// noAttributes requests only the DNs of the entries (RFC 4511 section 4.5.1.8).
var noAttributes = []string{"1.1"}

// errTooMany means that a search matched more entries than the caller or the server allows.
var errTooMany = errors.New("too many entries")

// search returns at most limit entries, or errTooMany. It does not follow referrals, which would send the service
// account's password to servers that are not configured.
func (c *conn) search(base string, scope int, filter string, limit int, attributes []string) ([]*goldap.Entry, error) {
	c.extendDeadline()
	result, err := c.ldap.Search(&goldap.SearchRequest{
		BaseDN: base, Scope: scope, DerefAliases: goldap.NeverDerefAliases, Filter: filter, Attributes: attributes,
		SizeLimit: limit, EnforceSizeLimit: true,
	})
	switch {
	case errors.Is(err, goldap.ErrSizeLimitExceeded), goldap.IsErrorWithCode(err, goldap.LDAPResultSizeLimitExceeded):
		return nil, errTooMany
	case err != nil:
		return nil, fmt.Errorf("search under %q: %w", base, err)
	}
	return result.Entries, nil
}

// isRefusal reports whether a working server has rejected one request, as opposed to being unreachable or overloaded.
// Servers differ in their result codes; lldap, for example, rejects a bind to an unknown DN as a naming violation.
func isRefusal(err error) bool {
	e, ok := errors.AsType[*goldap.Error](err)
	return ok && e.ResultCode <= goldap.LDAPResultOther && e.ResultCode != goldap.LDAPResultBusy &&
		e.ResultCode != goldap.LDAPResultUnavailable
}

// equals returns a filter that matches a value literally.
func equals(attribute, value string) string {
	return "(" + attribute + "=" + goldap.EscapeFilter(value) + ")"
}
