// Package enginetest runs the real engine for the tests of other packages. It uses a SoftHSM2 token, the real state
// machine without Raft, and a real audit log. Tests can inject faults into these dependencies and control the clock.
package enginetest

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/material/keyring"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/hsmkeys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/usecase"
)

// The fixed identifiers of every test cluster.
const (
	ClusterID    = "cluster_1"
	NodeID       = "node_1"
	TenantID     = "tenant_0000000000000001"
	RelyingParty = "keys.example.org"
)

// Start is the initial time of every Clock: 2026-01-01T00:00:00Z, in Unix milliseconds.
const Start = 1_767_225_600_000

// Timeout replaces the short time limits of a test engine. Only an operation that hangs reaches it.
const Timeout = 2 * time.Minute

// Clock moves only when a test advances it.
type Clock struct{ elapsed atomic.Int64 }

// Now returns the current time.
func (c *Clock) Now() time.Time { return time.UnixMilli(Start).Add(c.uptime()) }

func (c *Clock) uptime() time.Duration { return time.Duration(c.elapsed.Load()) }

// Advance moves the clock forward.
func (c *Clock) Advance(d time.Duration) { c.elapsed.Add(int64(d)) }

// Node is an engine and its dependencies.
type Node struct {
	Engine    *engine.Engine
	State     *State
	Audit     *AuditLog
	Clock     *Clock
	Guard     *clock.Guard
	Peers     *Peers
	Stores    *Stores
	BackupDir string // directory of the backup target "local"

	tb testing.TB
}

// New creates a single-node cluster with an empty default tenant, and returns its node.
func New(tb testing.TB, options ...func(*engine.Config)) *Node {
	tb.Helper()
	n := Open(tb, Snapshot{}, options...)
	cluster := entity.Cluster{
		ID: ClusterID, MasterKCV: n.Peers.KeyCheckValues().Master, CACertificate: []byte("CA"), CAKey: []byte("CA key"),
	}
	n.Check(n.Engine.Nodes.CreateCluster(tb.Context(), n.Engine.Admission.ApplianceCall("setup", ""), cluster))
	n.Apply(command.CreateTenant{Tenant: entity.Tenant{
		ID: TenantID, Name: users.DefaultTenant, Status: entity.Enabled, CreatedAt: Start,
	}})
	n.AddMember(1)
	return n
}

// Open returns a node with its own copy of a replicated state, and an empty audit log.
func Open(tb testing.TB, from Snapshot, options ...func(*engine.Config)) *Node {
	tb.Helper()
	n := &Node{State: newState(from), Audit: newAuditLog(tb), Clock: new(Clock), BackupDir: tb.TempDir(), tb: tb}
	vault, err := sharedHSM()
	n.Check(err)
	n.Peers = &Peers{state: n.State, clock: n.Clock, masterKCV: vault.MasterKCV()}
	target, err := backupfile.NewDirectory(n.BackupDir)
	n.Check(err)
	n.Guard, err = clock.Open(clock.Config{Wall: n.Clock.Now, Monotonic: n.Clock.uptime})
	n.Check(err)
	config := engine.Config{
		HSM: vault, Store: n.State, AuditLog: n.Audit, Now: n.Clock.Now, Clock: n.Guard, RelyingParty: RelyingParty,
		MinTimeout: Timeout,
		Keyring:    keyring.Config{Grace: time.Minute},
		Nodes:      nodes.Config{ID: NodeID},
		Users:      users.Config{VerifyPassword: verifyWithoutRehash},
		Backups: backups.Config{
			Version: "1.0", Archive: archive{n.State},
			Targets: []backups.BackupTarget{{Name: "local", Storage: target}},
		},
		HSMKeys: hsmkeys.Config{Resident: orphanStore{vault}},
	}
	config.Applications.ClientCA, err = SharedCA()
	n.Check(err)
	n.Stores = new(Stores)
	config.HSMKeys.KeyStores = n.Stores
	n.Peers.configure(&config)
	n.Audit.configure(&config)
	for _, option := range options {
		option(&config)
	}
	n.Engine, err = engine.New(config)
	n.Check(err)
	tb.Cleanup(n.Engine.Close)
	return n
}

// verifyWithoutRehash is like password.Verify, but never requests a rehash. Otherwise a login would replace a test's
// cheap password hash with an expensive one.
func verifyWithoutRehash(ctx context.Context, encoded string, pass []byte) (password.Result, error) {
	result, err := password.Verify(ctx, encoded, pass)
	result.NeedsRehash = false
	return result, err
}

// Call returns a usecase.Call in the default tenant whose subject is the appliance itself.
func (n *Node) Call() *usecase.Call { return n.Engine.Admission.ApplianceCall("setup", TenantID) }

// Apply applies commands directly to the replicated state. A rejected command fails the test.
func (n *Node) Apply(commands ...command.Command) {
	n.tb.Helper()
	for _, c := range commands {
		if _, err := n.State.apply(c, new(command.Trace)); err != nil {
			n.tb.Fatalf("%T: %v", c, err)
		}
	}
}

// CreateApplication creates an application in a tenant. It also creates the given contexts and grants the application
// access to them.
func (n *Node) CreateApplication(tenant, name string, inContexts ...contexts.ContextSpec) *entity.Application {
	n.tb.Helper()
	call, spec := n.Engine.Admission.ApplianceCall("setup", tenant), applications.ApplicationSpec{Name: name}
	for _, c := range inContexts {
		_, err := n.Engine.Contexts.CreateContext(n.tb.Context(), call, c)
		n.Check(err)
		spec.Grants = append(spec.Grants, entity.Grant{Context: c.Name, Encrypt: true, Decrypt: true})
	}
	app, err := n.Engine.Applications.CreateApplication(n.tb.Context(), call, spec)
	n.Check(err)
	return app
}

// AddUser stores an enabled user of the default tenant with one session, whose token is SessionToken(u.ID).
func (n *Node) AddUser(u entity.User) {
	n.tb.Helper()
	u.Tenant, u.Status, u.CreatedAt = TenantID, entity.Enabled, Start
	n.Apply(command.CreateUser{User: u}, command.CreateSession{Session: entity.Session{
		Hash: SessionHash(u.ID), User: u.ID, Tenant: u.Tenant, Provider: "password", Source: "192.0.2.1",
		CreatedAt: Start, ExpiresAt: Start + usecase.SessionLifetime.Milliseconds(),
	}})
}

// SessionToken returns the token of the session that AddUser creates.
func SessionToken(user string) string {
	raw := sha256.Sum256([]byte(user))
	return auth.SessionPrefix + base64.RawURLEncoding.EncodeToString(raw[:])
}

// SessionHash returns the hash under which AddUser stores a user's session.
func SessionHash(user string) [32]byte {
	hash, _ := auth.HashSession(SessionToken(user))
	return hash
}

// UserCall returns a call authenticated with the session that AddUser creates for a user.
func UserCall(user string) *usecase.Call {
	subject := &rbac.Subject{Kind: rbac.KindUser, ID: user, Tenant: TenantID, Session: SessionHash(user)}
	return &usecase.Call{Subject: subject}
}

// Check fails the test if err is not nil. It is for errors during test setup.
func (n *Node) Check(err error) {
	n.tb.Helper()
	if err != nil {
		n.tb.Fatal(err)
	}
}
