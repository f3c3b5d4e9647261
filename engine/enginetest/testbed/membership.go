package testbed

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testkeys"
)

// FakeKeyTransfer wraps keys for a joining node with RSA-OAEP, as an HSM does. Package hsm tests the transfer between
// real HSMs. This fake shows when the engine requests a transfer and what it does with the result.
type FakeKeyTransfer struct {
	mu    sync.Mutex
	Down  bool
	Asked int
}

func (g *FakeKeyTransfer) KeyCheckValues() entity.KeyCheckValues {
	return entity.KeyCheckValues{Master: SharedHSM.MasterKCV(), WrapPrivate: []byte("private!"), WrapSecret: []byte("secret!!")}
}

func (g *FakeKeyTransfer) TransferKeys(_ context.Context, joinKey []byte, hash algs.Name) (entity.KeyTransfer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Asked++
	if g.Down || hash != algs.SHA256 {
		return entity.KeyTransfer{}, errHSMDown
	}
	public, err := x509.ParsePKIXPublicKey(joinKey)
	if err != nil {
		return entity.KeyTransfer{}, err
	}
	wrap := func(key string) []byte {
		wrapped, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, public.(*rsa.PublicKey), []byte(key), nil)
		if err != nil {
			panic(err)
		}
		return wrapped
	}
	return entity.KeyTransfer{
		Master: wrap("master"), WrapPrivate: wrap("private"), WrapSecret: wrap("secret"), Check: g.KeyCheckValues(),
	}, nil
}

// JoinRSA is the join key of every joining node.
var JoinRSA = sync.OnceValue(func() *rsa.PrivateKey { return testkeys.RSA(4096, 1) })

func Spki(t testing.TB, public any) []byte {
	t.Helper()
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// Joiner simulates a node that is joining the cluster.
type Joiner struct {
	*ClusterFixture
	Secret joincode.Secret
	Key    *ecdsa.PrivateKey
	Says   entity.Join
}

// NewJoiner invites a node and generates its keys.
func (c *ClusterFixture) NewJoiner(n int) *Joiner {
	c.T.Helper()
	_, code, err := c.Engine.Membership.InviteMember(c.T.Context(), c.Operator, 0)
	if err != nil {
		c.T.Fatal(err)
	}
	key := NodeKey(Member(n))
	return &Joiner{c, code.Secret, key, entity.Join{
		Hash: code.Secret.Hash(), Node: Member(n), Name: "new-" + Member(n), Address: Member(n) + ".example.com:8444", Method: entity.JoinWrap,
		NodeKey: Spki(c.T, &key.PublicKey), JoinKey: Spki(c.T, &JoinRSA().PublicKey), OAEP: "SHA-256", CommandVersion: command.LatestVersion(), Program: "1.0",
	}}
}

// Call returns an unauthenticated call.
func (j *Joiner) Call() *usecase.Call {
	return &usecase.Call{RequestID: "r", Source: "198.51.100.7", Start: time.Now()}
}

func (j *Joiner) Sign(digest [32]byte) []byte {
	signature, err := j.Key.Sign(rand.Reader, digest[:], nil)
	if err != nil {
		j.T.Fatal(err)
	}
	return signature
}

func (j *Joiner) Request() (*entity.Join, error) {
	return j.Engine.Membership.RequestJoin(j.T.Context(), j.Call(), &membership.JoinRequest{Join: j.Says, Signature: j.Sign(j.Says.RequestDigest())})
}

func (j *Joiner) MustRequest() *entity.Join {
	j.T.Helper()
	made, err := j.Request()
	if err != nil {
		j.T.Fatal(err)
	}
	return made
}

func (j *Joiner) Status(id string) (*membership.JoinResponse, error) {
	return j.Engine.Membership.JoinStatus(j.T.Context(), j.Call(), id, j.Secret.Hash())
}

func (j *Joiner) Complete(id string, change func(*membership.JoinProof)) error {
	check := j.Giver.KeyCheckValues()
	proof := &membership.JoinProof{ID: id, Hash: j.Secret.Hash(), Check: check, Signature: j.Sign(entity.JoinCompleteDigest(id, &check))}
	if change != nil {
		change(proof)
	}
	return j.Engine.Membership.CompleteJoin(j.T.Context(), j.Call(), proof)
}

func (j *Joiner) Approve(id string) {
	j.T.Helper()
	if _, err := j.Engine.Membership.ApproveJoin(j.T.Context(), j.Operator, id, entity.FormatFingerprint(j.Says.Fingerprint())); err != nil {
		j.T.Fatal(err)
	}
}

// FakeNodes reports the node statuses that the test sets.
type FakeNodes struct {
	mu           sync.Mutex
	Statuses     []entity.NodeStatus
	StateDigests []entity.NodeDigest
	Led          []string // targets of leadership transfers
	Err          error
}

func (f *FakeNodes) Nodes(context.Context) []entity.NodeStatus {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.Statuses)
}

func (f *FakeNodes) Digests(context.Context) []entity.NodeDigest { return f.StateDigests }

func (f *FakeNodes) TransferLeadership(_ context.Context, to string) error {
	f.Led = append(f.Led, to)
	return f.Err
}

func HealthyNode(id string) entity.NodeStatus {
	return entity.NodeStatus{ID: id, Reachable: true, Voter: true, Healthy: true, Term: 1, Lease: 1500, CommandVersion: command.LatestVersion()}
}

// Set defines the nodes. The first is the leader. The prefix "-" marks a node as unreachable, "+" as a non-voter, and
// "!" as reachable but unhealthy.
func (f *FakeNodes) Set(ids ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Statuses = nil
	for i, id := range ids {
		n := HealthyNode(strings.TrimLeft(id, "-+!"))
		n.Leader = i == 0
		switch id[0] {
		case '-':
			n = entity.NodeStatus{ID: n.ID, Voter: true, Reason: "connection refused"}
		case '+':
			n.Voter = false
		case '!':
			n.Healthy, n.Reason = false, "its disk is full"
		}
		f.Statuses = append(f.Statuses, n)
	}
}

// ClusterFixture is a fixture whose node can be joined. Its first member is node_1.
type ClusterFixture struct {
	*Fixture
	Raft     *FakeNodes
	Giver    *FakeKeyTransfer
	Operator *usecase.Call
}

func NewClusterFixture(t *testing.T, options ...Option) *ClusterFixture {
	t.Helper()
	c := &ClusterFixture{Raft: &FakeNodes{}, Giver: &FakeKeyTransfer{}}
	c.Raft.Set("node_1")
	c.Fixture = New(t, append(options, func(cfg *engine.Config) { cfg.Nodes.ID, cfg.Nodes.Raft, cfg.Nodes.Keys = "node_1", c.Raft, c.Giver })...)
	c.Operator = c.UserNamed("operator", entity.Operator)
	c.AddMember(1)
	return c
}

func Member(n int) string { return fmt.Sprintf("node_%d", n) }

// AddMember adds a member by proposing the join commands directly, bypassing the engine.
func (c *ClusterFixture) AddMember(n int) { c.AddMemberWith(n, Spki(c.T, NodeKey(Member(n)).Public())) }

// AddMemberWith is AddMember for a node with this key.
func (c *ClusterFixture) AddMemberWith(n int, nodeKey []byte, edits ...func(*entity.Join)) {
	c.T.Helper()
	j := entity.Join{
		ID: "join_" + Member(n), Invitation: "joincode_" + Member(n), Hash: joincode.Secret{byte(n)}.Hash(), Node: Member(n), // #nosec G115 -- tests pass small values
		Name: fmt.Sprintf("host-%d", n), Address: fmt.Sprintf("192.0.2.%d:8444", n), Method: entity.JoinShared,
		NodeKey: nodeKey, Check: c.Giver.KeyCheckValues(), CommandVersion: command.LatestVersion(),
		State: entity.JoinWaiting, CreatedAt: 10, ExpiresAt: 20,
	}
	for _, edit := range edits {
		edit(&j)
	}
	for _, cmd := range []command.Command{
		command.CreateJoinInvitation{Invitation: entity.JoinInvitation{ID: j.Invitation, Hash: j.Hash, CreatedAt: 1, ExpiresAt: 15}},
		command.RequestJoin{Join: j},
		command.DecideJoin{ID: j.ID, Approve: true, Fingerprint: j.Fingerprint(), By: "appliance", At: 11},
		command.CompleteJoin{ID: j.ID, At: 12},
	} {
		if _, err := c.Store.Node.Propose(c.T.Context(), cmd); err != nil {
			c.T.Fatal(err)
		}
	}
}

// WantError fails the test unless err has the given kind and contains says.
func WantError(t *testing.T, err error, kind fault.Kind, says string) {
	t.Helper()
	var e *fault.Error
	if !errors.As(err, &e) || e.Kind != kind || !strings.Contains(e.Detail+fmt.Sprint(e.Fields), says) {
		t.Errorf("the error is %v, want %s: %s", err, kind.Code(), says)
	}
}

// WantBadField fails the test unless err rejects the named request field and no other.
func WantBadField(t *testing.T, err error, name string) {
	t.Helper()
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || e.Kind != fault.Malformed {
		t.Errorf("got %v, want %v for the field %s", err, fault.Malformed, name)
	} else if len(e.Fields) != 1 || e.Fields[0].Name != name {
		t.Errorf("got invalid fields %v, want only %s", e.Fields, name)
	}
}

// Outcome describes an expected result of fault.Of. fault.Unknown means success there, but prints as "internal".
func Outcome(kind fault.Kind) string {
	if kind == fault.Unknown {
		return "no error"
	}
	return kind.Code()
}

const Year = 365 * Day

// ImportDeployment imports the upstream test deployment and returns its number and a check that decrypts with it.
func (w *Fixture) ImportDeployment(t *testing.T) (master uint32, decrypt func() error) {
	t.Helper()
	o := ReadUpstreamSample(t)
	w.NewContext(w.Tenant, contexts.ContextSpec{Name: "general"})
	w.App = w.NewApplication(w.Tenant, "all", "general", "user-pii", "payment-data")
	pair, err := w.Engine.Imports.CreateImport(t.Context(), w.Owner(), keys.HSM)
	if err != nil {
		t.Fatal(err)
	}
	in := o.Request()
	in.Pairs, in.Import, in.Wrapped = nil, pair.ID, WrapFor(t, pair, o.PRK())
	out, err := w.Engine.Imports.ImportLegacy(t.Context(), w.Owner(), &in)
	if err != nil {
		t.Fatal(err)
	}
	first := o.Ciphertexts[0]
	return out.Master, func() error { return ErrorOf(w.Decrypt(first.Context, first.Packed, string(first.AAD))) }
}
