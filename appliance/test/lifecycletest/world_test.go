//go:build lifecycle

package lifecycletest

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	operatorTenant = "default"
	otherTenant    = "acme"
	username       = "tester"
	password       = "a long password for the lifecycle test"
)

var tenants = []string{operatorTenant, otherTenant}

// world is the state of one run: the real cluster and the model.
type world struct {
	scenario
	t   *testing.T
	ctx context.Context
	dir string

	program string // the daemon that the next process runs

	members []*node // of the current cluster, running or not
	hosts   []*node // every node of the run
	entry   int     // selects the running node that receives the next administrative request
	site    int     // counts site restores
	roots   *x509.CertPool

	credential string // the path of the cluster's force-new credential

	sessions  map[string]string // by tenant
	appTokens map[string]string // by tenant

	kmipCertificate tls.Certificate // of the only KMIP client

	model      model
	samples    map[string][]sample // by key ID
	backups    []*backup           // the oldest first
	hsmCopies  []hsmCopy
	seenKeys   masterKeys // every master key that was ever active
	custodians bool       // the cluster has custodians

	seenVersions map[string]bool   // the ID of every key version that was ever in the model
	claims       map[string]string // see claim

	choices  []int // of the current step
	serial   int   // for unique names
	history  []string
	executed map[string]int
}

func newWorld(t *testing.T, s scenario) *world {
	return &world{
		scenario: s, t: t, ctx: t.Context(), dir: t.TempDir(), program: daemon, roots: x509.NewCertPool(), choices: []int{0},
		sessions: map[string]string{}, appTokens: map[string]string{}, samples: map[string][]sample{},
		seenKeys: masterKeys{}, executed: map[string]int{}, seenVersions: map[string]bool{}, claims: map[string]string{},
	}
}

// setUpFirstNode creates a cluster of one node, with the test's user as its only owner and operator.
func (w *world) setUpFirstNode() {
	w.history = append(w.history, "     setup")
	w.must(os.Mkdir(w.backupDir(), 0o700))
	w.sessions[operatorTenant] = w.bootstrap()
	w.operator("create a user", func(c *client.Client) error {
		user := wire.CreateUserRequest{Name: username, Password: password, Roles: []string{"owner", "operator"}}
		return ignore(errOf(c.CreateUser(w.ctx, user)), "conflict")
	})
	// With one operator and one owner, dual control is off and adopting a key needs no approval.
	w.operator("give up the operator and owner roles", func(c *client.Client) error {
		users, err := c.Users(w.ctx)
		if err != nil {
			return err
		}
		first := find(users, func(u wire.User) bool { return u.Name != username })
		return errOf(c.SetUserRoles(w.ctx, first.ID, wire.RolesRequest{Roles: []string{"auditor"}}))
	})
	clear(w.sessions)
}

// setUp creates a cluster with two tenants, each with a user and a context, and one of each record that steps revoke.
func (w *world) setUp() {
	w.setUpFirstNode()
	w.operator("create a tenant", func(c *client.Client) error {
		invited, err := c.CreateTenant(w.ctx, wire.CreateTenantRequest{Name: otherTenant})
		if hasCode(err, "conflict") {
			invited, err = c.InviteOwner(w.ctx, otherTenant, wire.InviteOwnerRequest{})
		}
		if err != nil {
			return err
		}
		accept := wire.AcceptInvitationRequest{Code: invited.InvitationCode, Name: username, Password: password}
		session, err := c.AcceptInvitation(w.ctx, accept)
		w.sessions[otherTenant] = session.Token
		return err
	})
	for _, tenant := range tenants {
		// The model does not track the predefined contexts. While disabled, they get no new versions.
		w.admin(tenant, "disable the predefined contexts", func(c *client.Client) error {
			list, err := c.Contexts(w.ctx)
			for _, predefined := range list {
				err = errors.Join(err, errOf(c.DisableContext(w.ctx, predefined.Name)))
			}
			return err
		})
		w.createSecretStore(tenant)
		w.createContext(contextID{tenant, contextNames[0]})
		w.addLookups(tenant)
	}
	w.issueCredential()
	w.enrollKMIPClient()
	w.createKMIPObject()
	w.createSpareTenant()
	w.growCluster()
	copyHSM(w)
	w.checkInvariants()
}

func (w *world) backupDir() string { return filepath.Join(w.dir, "backups") }

// choose returns the next choice of the current step, from 0 to n-1.
func (w *world) choose(n int) int {
	choice := w.choices[0]
	w.choices = append(w.choices[1:], choice/n+1)
	return choice % n
}

func (w *world) oneIn(n int) bool { return w.choose(n) == n-1 }

func pick[T any](w *world, list []T) T { return list[w.choose(len(list))] }

// note adds a detail to the current step in the failure report.
func (w *world) note(format string, args ...any) {
	w.history = append(w.history, "       "+fmt.Sprintf(format, args...))
}

func (w *world) uniqueName(prefix string) string {
	w.serial++
	return fmt.Sprintf("%s-%d", prefix, w.serial)
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// errPending marks a condition that does not hold yet.
var errPending = errors.New("still waiting")

func pending(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errPending, fmt.Sprintf(format, args...))
}

// transient reports whether another attempt may succeed.
func transient(err error) bool {
	if rejection, ok := errors.AsType[*client.Error](err); ok {
		unavailable := rejection.Status == http.StatusServiceUnavailable
		return unavailable || rejection.Retryable || rejection.Code == "not-leader"
	}
	_, unreachable := errors.AsType[*client.ConnectError](err)
	return unreachable || errors.Is(err, errPending) || errors.Is(err, context.DeadlineExceeded)
}

func hasCode(err error, codes ...string) bool {
	rejection, ok := errors.AsType[*client.Error](err)
	return ok && slices.Contains(codes, rejection.Code)
}

// ignore drops the errors with which the API rejects the repetition of a request that has already taken effect.
func ignore(err error, codes ...string) error {
	if hasCode(err, codes...) {
		return nil
	}
	return err
}

// retryConflict makes a conflict transient, for requests that are rejected until a background task has finished.
func retryConflict(err error) error {
	if hasCode(err, "conflict") {
		return pending("%v", err)
	}
	return err
}

func errOf[T any](_ T, err error) error { return err }

// eventually repeats attempt until it succeeds. It fails the test on a permanent error, a crash or a timeout.
func (w *world) eventually(what string, attempt func() error) {
	w.t.Helper()
	if err := w.retry(attempt); err != nil {
		w.t.Fatalf("%s: %v", what, err)
	}
}

// retry is like eventually, but returns a permanent error or a timeout.
func (w *world) retry(attempt func() error) error {
	w.t.Helper()
	deadline := time.Now().Add(*patience)
	for pause := 10 * time.Millisecond; ; pause = min(pause*3/2, 250*time.Millisecond) {
		err := attempt()
		w.checkNoCrash()
		switch {
		case err == nil:
			return nil
		case !transient(err):
			return fmt.Errorf("got %w, want success or a transient error", err)
		case time.Now().After(deadline):
			return fmt.Errorf("timed out after %v: %w", *patience, err)
		}
		time.Sleep(pause)
	}
}

// admin calls the API as the owner of a tenant. After a transient error it tries the next node, so call must be safe to
// repeat even if it has already taken effect.
func (w *world) admin(tenant, what string, call func(*client.Client) error) {
	w.t.Helper()
	w.eventually(what, func() error {
		err := w.withSession(w.entryNode(), tenant, call)
		if err != nil && !errors.Is(err, errPending) {
			w.entry++
		}
		return err
	})
}

func (w *world) operator(what string, call func(*client.Client) error) {
	w.t.Helper()
	w.admin(operatorTenant, what, call)
}

// entryNode returns the node that receives administrative requests.
func (w *world) entryNode() *node {
	running := w.running()
	return running[w.entry%len(running)]
}

// awaitApplied waits until a node has applied every acknowledged write, by reading records on it. Until then the node
// may encrypt and sign with the previous key version, because a rotation does not wait for other nodes.
func (w *world) awaitApplied(n *node, tenant string) {
	w.t.Helper()
	w.eventually(n.name+" has applied all writes", func() error {
		return w.withSession(n, tenant, func(c *client.Client) error { return errOf(c.Contexts(w.ctx)) })
	})
}

// withSession makes one attempt, and logs in first if a restore or a clock jump has invalidated the session.
func (w *world) withSession(n *node, tenant string, call func(*client.Client) error) error {
	c := n.client
	if w.sessions[tenant] == "" {
		session, err := c.Login(w.ctx, wire.LoginRequest{Tenant: tenant, Username: username, Password: password})
		if err != nil {
			return err
		}
		w.sessions[tenant] = session.Token
	}
	err := call(c.WithToken(client.StaticToken(w.sessions[tenant])))
	if hasCode(err, "unauthenticated") {
		delete(w.sessions, tenant)
		return pending("%v", err)
	}
	return err
}

// application returns a client for a node that may use all contexts and the secret of a tenant.
func (w *world) application(n *node, tenant string) *client.Client {
	if w.appTokens[tenant] == "" {
		var grants []wire.Grant
		for _, c := range w.model.contexts {
			if c.tenant == tenant {
				grants = append(grants, wire.Grant{Context: c.name, Encrypt: true, Decrypt: true})
			}
		}
		w.admin(tenant, "create an application", func(c *client.Client) error {
			request := wire.CreateApplicationRequest{
				Name: w.uniqueName("app"), Grants: grants,
				PrefixGrants: []wire.PrefixGrant{{Pattern: transitKey + "*", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 2}},
				SecretGrants: []wire.SecretGrant{{Store: secretStore, Path: secretPath, Read: true, Write: true}},
			}
			issued, err := c.CreateApplication(w.ctx, request)
			w.appTokens[tenant] = issued.AccessToken
			return err
		})
	}
	return n.client.WithToken(client.StaticToken(w.appTokens[tenant]))
}
