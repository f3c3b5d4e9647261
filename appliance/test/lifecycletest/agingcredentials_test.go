//go:build lifecycle && aging

package lifecycletest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/certfile"
)

// kmipRenewal is how long before its expiry a node replaces its KMIP server certificate.
const kmipRenewal = 30 * day

// holdCredentials keeps credentials without an expiry, and others that expire in the second and the tenth year. The
// operator reads the status for the last time 20 days before each expiry.
func (a *aging) holdCredentials() {
	a.holdClientKey()
	a.automation = a.holdServiceCredential(0, "operator", "owner")
	for _, months := range []time.Duration{12, 110} {
		a.holdOpaqueToken(months*month + 20*day)
		a.holdServiceCredential((months+6)*month+20*day, "viewer")
	}
}

func (a *aging) holdClientKey() {
	key, public, err := credentials.GenerateClientKey()
	a.must(err)
	issued := a.createApplication(&wire.NewClientKey{PublicKey: base64.StdEncoding.EncodeToString(public)})
	key.ID = issued.ClientKeyID
	key.Application = issued.Application.ID
	key.Tenant = issued.Application.TenantID

	a.hold(&holding{name: "client key", restorable: true, use: func(n *node) error {
		token, err := key.Sign(a.today())
		if err != nil {
			return err
		}
		request := wire.EncryptRequest{Context: scheduledContext, Plaintext: invoice}
		return errOf(n.client.WithToken(client.StaticToken(token)).Encrypt(a.ctx, request))
	}})
}

// holdOpaqueToken gives the token its own application, so that no other token counts as its replacement.
func (a *aging) holdOpaqueToken(lifetime time.Duration) {
	owner := a.createApplication(nil).Application
	issued := obtain(a, "issue a token", func(c *client.Client) (wire.IssuedOpaqueToken, error) {
		return c.IssueOpaqueToken(a.ctx, owner.ID, wire.IssueOpaqueTokenRequest{LifetimeSeconds: int(lifetime.Seconds())})
	})
	a.holdBearer("opaque token", owner.Name, issued.Token, issued.ExpiresAt)
}

func (a *aging) holdServiceCredential(lifetime time.Duration, roles ...string) (token string) {
	owner := obtain(a, "create a service user", func(c *client.Client) (wire.User, error) {
		return c.CreateUser(a.ctx, wire.CreateUserRequest{Name: a.uniqueName("service"), Roles: roles, Service: true})
	})
	issued := obtain(a, "issue a credential", func(c *client.Client) (wire.IssuedCredential, error) {
		return c.IssueCredential(a.ctx, owner.ID, wire.IssueCredentialRequest{LifetimeSeconds: int(lifetime.Seconds())})
	})
	a.holdBearer("credential", owner.Name, issued.Token, issued.ExpiresAt)
	return issued.Token
}

func (a *aging) holdBearer(kind, owner, token, expiresAt string) {
	h := &holding{name: kind + " of " + owner, use: func(n *node) error {
		return errOf(n.client.WithToken(client.StaticToken(token)).Contexts(a.ctx))
	}}
	if expiresAt != "" {
		expires, err := time.Parse(time.RFC3339, expiresAt)
		a.must(err)
		h.expires = expires
		h.announced = func() error { return a.listsExpiry(owner, expires) }
	}
	a.hold(h)
}

// listsExpiry verifies that the status warns of an expiry, and that the list has the credential's owner and date.
func (a *aging) listsExpiry(owner string, expires time.Time) error {
	n := a.entryNode()
	if err := a.reports(n, "credential", "expiry-due")(); err != nil {
		return err
	}

	matches := func(item wire.ExpiringItem) bool {
		return strings.Contains(item.Name, owner) && strings.HasPrefix(item.ExpiresAt, dateOf(expires))
	}
	return a.withSession(n, operatorTenant, func(c *client.Client) error {
		overview, err := c.Overview(a.ctx)
		if err == nil && !slices.ContainsFunc(overview.Expiring, matches) {
			return pending("the list is %v", overview.Expiring)
		}
		return err
	})
}

// holdCA keeps the CA certificate, as a credential file does. Every node must announce its expiry with the date.
func (a *aging) holdCA() {
	status := obtain(a, "get the CA", func(c *client.Client) (wire.Cluster, error) { return c.Cluster(a.ctx) })
	block, _ := pem.Decode([]byte(status.CACertificate))
	if block == nil {
		a.t.Fatalf("got %q, want a CA certificate", status.CACertificate)
	}
	ca, err := x509.ParseCertificate(block.Bytes)
	a.must(err)
	roots := x509.NewCertPool()
	roots.AddCert(ca)

	a.hold(&holding{
		name:    "CA certificate",
		expires: ca.NotAfter,
		use: func(n *node) error {
			return errOf(serverCertificate(n.api, &tls.Config{RootCAs: roots, Time: a.today}))
		},
		announced: func() (err error) {
			for _, n := range a.members {
				err = errors.Join(err, a.reports(n, dateOf(ca.NotAfter), "ca-renewed", "certificate-ends")())
			}
			return err
		},
	})
}

// holdKMIP keeps what a storage array has: a key, a client certificate and a pin for each node.
func (a *aging) holdKMIP() {
	a.enrollKMIPClient()
	a.createKMIPObject()
	a.holdKMIPClient()
	for _, n := range a.members {
		a.holdKMIPPin(n)
	}
}

func (a *aging) holdKMIPClient() {
	a.hold(&holding{
		name:      "KMIP client certificate",
		use:       a.checkKMIPObjects,
		expires:   a.kmipCertificate.Leaf.NotAfter,
		announced: a.reports(a.anyNode(), "", "kmip-certificate-expiring"),
		replace:   a.renewKMIPClient,
	})
}

func (a *aging) renewKMIPClient() {
	key, request, err := certfile.NewClientKey(certfile.P256, "database")
	a.must(err)
	clients := obtain(a, "list the KMIP clients", func(c *client.Client) ([]wire.KMIPClient, error) {
		return c.KMIPClients(a.ctx)
	})
	id := find(clients, func(c wire.KMIPClient) bool { return c.Name == "database" }).ID

	renewed := obtain(a, "renew the KMIP client", func(c *client.Client) (wire.KMIPEnrollment, error) {
		return c.RenewKMIPClient(a.ctx, id, wire.RenewKMIPClientRequest{CSR: string(request), ValidityDays: 3650})
	})
	a.kmipCertificate, err = tls.X509KeyPair([]byte(renewed.Client.Certificate), key)
	a.must(err)
	a.holdKMIPClient()
}

// holdKMIPPin pins a node's KMIP server certificate, after waiting for a replacement that is due.
func (a *aging) holdKMIPPin(server *node) {
	var pinned *x509.Certificate
	a.eventually("pin the KMIP certificate of "+server.name, func() (err error) {
		pinned, err = a.kmipServerCertificate(server)
		if err == nil && pinned.NotAfter.Sub(a.today()) < kmipRenewal {
			return pending("it expires at %v", pinned.NotAfter)
		}
		return err
	})

	replacedAt := pinned.NotAfter.Add(-kmipRenewal)
	a.hold(&holding{
		name:      "KMIP pin of " + server.name,
		expires:   replacedAt,
		announced: a.reports(server, dateOf(replacedAt), "certificate-ends"),
		replace:   func() { a.holdKMIPPin(server) },
		use: func(*node) error {
			served, err := a.kmipServerCertificate(server)
			if err == nil && !served.Equal(pinned) {
				return fmt.Errorf("another certificate, valid from %s", dateOf(served.NotBefore))
			}
			return err
		},
	})
}

// kmipServerCertificate does not verify the chain, like a client that relies on a pin.
func (a *aging) kmipServerCertificate(n *node) (*x509.Certificate, error) {
	return serverCertificate(n.kmip, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{a.kmipCertificate}})
}

func serverCertificate(address string, config *tls.Config) (*x509.Certificate, error) {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", address, config)
	if err != nil {
		return nil, pending("%v", err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0], nil
}

func dateOf(t time.Time) string { return t.UTC().Format(time.DateOnly) }
