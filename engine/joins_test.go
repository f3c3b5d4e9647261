package engine_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testkeys"
)

// fakeKeyTransfer hands out keys as a token does: wrapped with RSA-OAEP for the joiner. The transfer between real tokens is tested where they
// are; here it is about when it is asked for, and what becomes of its answer.
type fakeKeyTransfer struct {
	mu    sync.Mutex
	down  bool
	asked int
}

func (g *fakeKeyTransfer) KeyCheckValues() entity.KeyCheckValues {
	return entity.KeyCheckValues{Master: sharedHSM.MasterKCV(), WrapPrivate: []byte("private!"), WrapSecret: []byte("secret!!")}
}

func (g *fakeKeyTransfer) TransferKeys(_ context.Context, joinKey []byte, hash algs.Name) (entity.KeyTransfer, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked++
	if g.down || hash != algs.SHA256 {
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

// joinRSA is the join key of every joining node.
var joinRSA = sync.OnceValue(func() *rsa.PrivateKey { return testkeys.RSA(4096, 1) })

func spki(t testing.TB, public any) []byte {
	t.Helper()
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// joiner simulates a node that is joining the cluster.
type joiner struct {
	*clusterFixture
	secret joincode.Secret
	key    *ecdsa.PrivateKey
	says   entity.Join
}

// newJoiner invites a node and generates its keys.
func (c *clusterFixture) newJoiner(n int) *joiner {
	c.t.Helper()
	_, code, err := c.engine.InviteMember(c.t.Context(), c.operator, 0)
	if err != nil {
		c.t.Fatal(err)
	}
	key := nodeKey(member(n))
	return &joiner{c, code.Secret, key, entity.Join{
		Hash: code.Secret.Hash(), Node: member(n), Name: "new-" + member(n), Address: member(n) + ".example.com:8444", Method: entity.JoinWrap,
		NodeKey: spki(c.t, &key.PublicKey), JoinKey: spki(c.t, &joinRSA().PublicKey), OAEP: "SHA-256", CommandVersion: command.LatestVersion(), Program: "1.0",
	}}
}

// call returns an unauthenticated call.
func (j *joiner) call() *usecase.Call {
	return &usecase.Call{RequestID: "r", Source: "198.51.100.7", Start: time.Now()}
}

func (j *joiner) sign(digest [32]byte) []byte {
	signature, err := j.key.Sign(rand.Reader, digest[:], nil)
	if err != nil {
		j.t.Fatal(err)
	}
	return signature
}

func (j *joiner) request() (*entity.Join, error) {
	return j.engine.RequestJoin(j.t.Context(), j.call(), &fleet.JoinRequest{Join: j.says, Signature: j.sign(j.says.RequestDigest())})
}

func (j *joiner) mustRequest() *entity.Join {
	j.t.Helper()
	made, err := j.request()
	if err != nil {
		j.t.Fatal(err)
	}
	return made
}

func (j *joiner) status(id string) (*fleet.JoinResponse, error) {
	return j.engine.JoinStatus(j.t.Context(), j.call(), id, j.secret.Hash())
}

func (j *joiner) complete(id string, change func(*fleet.JoinProof)) error {
	check := j.giver.KeyCheckValues()
	proof := &fleet.JoinProof{ID: id, Hash: j.secret.Hash(), Check: check, Signature: j.sign(entity.JoinCompleteDigest(id, &check))}
	if change != nil {
		change(proof)
	}
	return j.engine.CompleteJoin(j.t.Context(), j.call(), proof)
}

func (j *joiner) approve(id string) {
	j.t.Helper()
	if _, err := j.engine.ApproveJoin(j.t.Context(), j.operator, id, entity.FormatFingerprint(j.says.Fingerprint())); err != nil {
		j.t.Fatal(err)
	}
}

// TestJoin runs a complete join and checks its audit records.
func TestJoin(t *testing.T) {
	t.Parallel()
	defer expectValues(t, "cluster.join")
	defer expectValues(t, "cluster.join-complete")
	c := newClusterFixture(t)
	j := c.newJoiner(7)
	made := j.mustRequest()
	if made.State != entity.JoinWaiting || made.ExpiresAt-made.CreatedAt != fleet.JoinLifetime.Milliseconds() {
		t.Fatalf("%+v", made)
	}
	again, err := j.request() // retry after a lost response
	if err != nil || again.ID != made.ID {
		t.Fatalf("%+v, %v", again, err)
	}
	records := c.audit.all.Load()
	answer, err := j.status(made.ID)
	if err != nil || answer.Join.State != entity.JoinWaiting || answer.Cluster != nil || answer.Members != nil || answer.Check.Master != nil {
		t.Fatalf("%+v, %v", answer, err)
	}
	if c.audit.all.Load() != records {
		t.Error("a node that waits fills the audit log")
	}
	list, err := listAll(c.engine.Joins)(t.Context(), c.operator)
	if err != nil || len(list) != 1 || list[0].Fingerprint != entity.FormatFingerprint(j.says.Fingerprint()) {
		t.Fatalf("%+v, %v", list, err)
	}
	wantError(t, j.complete(made.ID, nil), fault.Conflict, "not approved; its state is waiting")
	j.approve(made.ID)
	if r := c.audit.last.Load(); r.Action != "cluster.join-decide" || r.Resource != made.ID || r.Cause != "approved" || r.Subject != c.operator.Subject.ID {
		t.Errorf("recorded %+v", r)
	}
	answer, err = j.status(made.ID)
	if err != nil || answer.Join.State != entity.JoinApproved || answer.Cluster.ID != "cluster_1" || len(answer.Members) != 1 {
		t.Fatalf("%+v, %v", answer, err)
	}
	master, err := rsa.DecryptOAEP(sha256.New(), nil, joinRSA(), answer.Join.Transfer.Master, nil)
	if err != nil || string(master) != "master" {
		t.Fatalf("%s, %v", master, err)
	}
	if err := j.complete(made.ID, nil); err != nil {
		t.Fatal(err)
	}
	m := c.store.Node.View().Member(member(7))
	if m == nil || m.Status != entity.MemberActive || m.Key != sha256.Sum256(j.says.NodeKey) {
		t.Fatalf("%+v", m)
	}
	answer, err = j.status(made.ID)
	if err != nil || answer.Join.State != entity.JoinDone || answer.Join.Transfer != nil || len(answer.Members) != 2 {
		t.Fatalf("%+v, %v", answer, err)
	}
	// Resubmitting the same proof is a no-op.
	writes := c.store.writes.Load()
	if err := j.complete(made.ID, nil); err != nil || c.store.writes.Load() != writes {
		t.Fatalf("%v, %d writes", err, c.store.writes.Load()-writes)
	}
}

// All invalid join codes produce the same error, and a request must be signed by the joining node.
func TestRequestJoinRefuses(t *testing.T) {
	c := newClusterFixture(t)
	used, over := c.newJoiner(3), c.newJoiner(4)
	used.mustRequest()
	stranger, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p384, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	small := testkeys.RSA(2048, 0)
	for name, test := range map[string]struct {
		change func(j *joiner)
		kind   fault.Kind
		says   string
	}{
		"no key":           {func(j *joiner) { j.says.NodeKey = nil }, fault.Malformed, "node_key"},
		"another curve":    {func(j *joiner) { j.says.NodeKey = spki(t, &p384.PublicKey) }, fault.Malformed, "P-256"},
		"not DER":          {func(j *joiner) { j.says.NodeKey = append(j.says.NodeKey, 0) }, fault.Malformed, "node_key"},
		"a short RSA key":  {func(j *joiner) { j.says.JoinKey = spki(t, &small.PublicKey) }, fault.Malformed, "RSA-4096"},
		"no RSA key":       {func(j *joiner) { j.says.JoinKey = j.says.NodeKey }, fault.Malformed, "RSA-4096"},
		"MD5":              {func(j *joiner) { j.says.OAEP = "MD5" }, fault.Malformed, "SHA-256"},
		"strange method":   {func(j *joiner) { j.says.Method = "mail" }, fault.Malformed, "method"},
		"another's key":    {func(j *joiner) { j.key = stranger }, fault.Forbidden, "not signed by the node key"},
		"old program":      {func(j *joiner) { j.says.CommandVersion = command.LatestVersion() - 1 }, fault.Conflict, "protocol version 5"},
		"named like an ID": {func(j *joiner) { j.says.Name = "node_0123456789abcdef" }, fault.Malformed, "like an ID"},
		"no address":       {func(j *joiner) { j.says.Address = "" }, fault.Malformed, "address is invalid"},
		"id of a member":   {func(j *joiner) { j.says.Node = "node_1" }, fault.Conflict, "new node ID"},
		"much too long":    {func(j *joiner) { j.says.Program = strings.Repeat("p", 70_000) }, fault.TooLarge, "too large"},
	} {
		t.Run(name, func(t *testing.T) {
			j := c.newJoiner(5)
			c.clock.Add(int64(time.Minute)) // let the address's rate limit recover
			in := &fleet.JoinRequest{}
			test.change(j)
			in.Join = j.says
			if name != "much too long" {
				in.Signature = j.sign(j.says.RequestDigest())
			}
			_, err := c.engine.RequestJoin(t.Context(), j.call(), in)
			wantError(t, err, test.kind, test.says)
			if c.store.Node.View().JoinInvitation(j.secret.Hash()) == nil {
				t.Error("the code is used up")
			}
		})
	}
	c.clock.Add(int64(2 * time.Hour))
	wrong := c.newJoiner(6)
	wrong.says.Hash = [32]byte{1}
	used.says.Node = "node_8" // another node reuses the code
	var answers []string
	for _, j := range []*joiner{wrong, used, over} {
		c.clock.Add(int64(time.Hour / 10))
		_, err := j.request()
		wantError(t, err, fault.Unauthenticated, "already used or expired")
		answers = append(answers, err.Error())
	}
	if answers[0] != answers[1] || answers[1] != answers[2] {
		t.Errorf("the answers differ: %q", answers)
	}
	// Guessing codes triggers a backoff.
	for range 30 {
		if _, err = wrong.request(); fault.Of(err) == fault.RateLimited {
			break
		}
	}
	if fault.Of(err) != fault.RateLimited || fault.RetryAfterOf(err) == 0 {
		t.Errorf("guesses are not bounded: %v", err)
	}
	for n := 1; n <= 8; n++ { // the delay grows each time
		c.clock.Add(int64(fault.RetryAfterOf(err)))
		if _, err = wrong.request(); fault.Of(err) != fault.Unauthenticated {
			t.Fatalf("after the wait: %v", err)
		}
		_, err = wrong.request()
	}
	if wait := fault.RetryAfterOf(err); wait < 4*time.Second {
		t.Errorf("after many guesses the wait is %s", wait)
	}
	// The signature covers every field of the request.
	j := c.newJoiner(9)
	signature := j.sign(j.says.RequestDigest())
	for name, change := range map[string]func(*entity.Join){
		"node": func(j *entity.Join) { j.Node += "x" }, "name": func(j *entity.Join) { j.Name += "x" },
		"address": func(j *entity.Join) { j.Address = "x" + j.Address }, "API": func(j *entity.Join) { j.API = "a:1" },
		"version": func(j *entity.Join) { j.CommandVersion++ }, "program": func(j *entity.Join) { j.Program += "x" },
		"hash":        func(j *entity.Join) { j.OAEP = "SHA-1" },
		"check value": func(j *entity.Join) { j.Check.Master = []byte("x") },
		"method":      func(j *entity.Join) { j.Method = entity.JoinShared },
	} {
		c.clock.Add(int64(time.Minute))
		said := j.says
		change(&said)
		_, err := c.engine.RequestJoin(t.Context(), j.call(), &fleet.JoinRequest{Join: said, Signature: signature})
		if fault.Of(err) != fault.Forbidden {
			t.Errorf("%s is not signed: %v", name, err)
		}
	}
}

// An approval applies once, only to the key that the operator saw, and requires the HSM.
func TestApproveJoinRefuses(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	j := c.newJoiner(2)
	id := j.mustRequest().ID
	whole := entity.FormatFingerprint(j.says.Fingerprint())
	approve := func(fingerprint string) error {
		_, err := c.engine.ApproveJoin(t.Context(), c.operator, id, fingerprint)
		return err
	}
	other := j.says.Fingerprint()
	other[0] ^= 1
	last := j.says.Fingerprint()
	last[31] ^= 1
	for name, given := range map[string]string{"first": entity.FormatFingerprint(other), "last": hex.EncodeToString(last[:])} {
		if err := approve(given); fault.Of(err) != fault.Forbidden || !strings.Contains(err.Error(), "deny the request") {
			t.Errorf("%s digit: %v", name, err)
		}
	}
	for _, given := range []string{"", "0", strings.ReplaceAll(whole, " ", "")[:15], whole + "0", strings.Repeat("g", 16), whole[:20] + "x"} {
		wantError(t, approve(given), fault.Malformed, "first 16 hex digits")
	}
	if c.giver.asked != 0 {
		t.Fatal("keys were wrapped for a node that nobody knows")
	}
	c.giver.down = true
	if err := approve(whole); fault.Of(err) != fault.HSMUnavailable {
		t.Fatalf("%v", err)
	}
	if got := c.store.Node.View().Join(id); got.State != entity.JoinWaiting {
		t.Fatalf("%+v", got)
	}
	c.giver.down = false
	_, err := c.engine.ApproveJoin(t.Context(), c.operator, "join_0", whole)
	wantError(t, err, fault.NotFound, "join request not found")
	info, err := c.engine.ApproveJoin(t.Context(), c.operator, id, strings.ToUpper(whole[:19]))
	if err != nil || info.Record.State != entity.JoinApproved || info.Fingerprint != whole {
		t.Fatalf("%+v, %v", info, err)
	}
	wantError(t, approve(whole), fault.Conflict, "already decided; its state is approved")
	_, err = c.engine.DenyJoin(t.Context(), c.operator, id)
	wantError(t, err, fault.Conflict, "already decided")
	late := c.newJoiner(3)
	lateID := late.mustRequest().ID
	c.clock.Add(int64(fleet.JoinLifetime))
	_, err = c.engine.DenyJoin(t.Context(), c.userNamed("o2", entity.Operator), lateID)
	wantError(t, err, fault.NotFound, "expired")
}

// A denied node learns of the denial and receives no keys.
func TestDenyJoin(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	j := c.newJoiner(2)
	id := j.mustRequest().ID
	if info, err := c.engine.DenyJoin(t.Context(), c.operator, id); err != nil || info.Record.State != entity.JoinDenied {
		t.Fatalf("%+v, %v", info, err)
	}
	answer, err := j.status(id)
	if err != nil || answer.Join.State != entity.JoinDenied || answer.Cluster != nil || answer.Join.Transfer != nil {
		t.Fatalf("%+v, %v", answer, err)
	}
	wantError(t, j.complete(id, nil), fault.Conflict, "state is denied")
}

// No keys are transferred if the joining node's HSM already has them, but they must match the cluster's.
func TestJoinWithTheSameKeys(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	for n, method := range []entity.JoinMethod{entity.JoinShared, entity.JoinPreloaded} {
		j := c.newJoiner(n + 2)
		j.says.Method, j.says.JoinKey, j.says.OAEP, j.says.Check = method, nil, "", c.giver.KeyCheckValues()
		wrong := c.newJoiner(n + 4)
		wrong.says.Method, wrong.says.JoinKey, wrong.says.OAEP, wrong.says.Check = method, nil, "", c.giver.KeyCheckValues()
		wrong.says.Check.WrapSecret = []byte("another!")
		bad := wrong.mustRequest().ID
		_, err := c.engine.ApproveJoin(t.Context(), c.operator, bad, entity.FormatFingerprint(wrong.says.Fingerprint()))
		wantError(t, err, fault.Conflict, "do not match the cluster's")
		id := j.mustRequest().ID
		j.approve(id)
		answer, err := j.status(id)
		check := c.giver.KeyCheckValues()
		if err != nil || answer.Join.Transfer != nil || !answer.Check.Equal(&check) {
			t.Fatalf("%+v, %v", answer, err)
		}
		if err := j.complete(id, nil); err != nil {
			t.Fatal(err)
		}
	}
	if c.giver.asked != 0 {
		t.Error("keys were wrapped for a token that has them")
	}
}

// Only the approved node can become a member, and only if it has the cluster's keys.
func TestCompleteJoinRefuses(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	j, other := c.newJoiner(2), c.newJoiner(3)
	id, otherID := j.mustRequest().ID, other.mustRequest().ID
	j.approve(id)
	for name, test := range map[string]struct {
		change func(*fleet.JoinProof)
		kind   fault.Kind
		says   string
	}{
		"wrong code":       {func(p *fleet.JoinProof) { p.Hash = [32]byte{1} }, fault.Unauthenticated, "already used or expired"},
		"another request":  {func(p *fleet.JoinProof) { p.ID = otherID }, fault.Unauthenticated, "already used or expired"},
		"another's code":   {func(p *fleet.JoinProof) { p.Hash = other.secret.Hash() }, fault.Unauthenticated, "already used or expired"},
		"other keys":       {func(p *fleet.JoinProof) { p.Check.Master = []byte("12345678") }, fault.Conflict, "check values differ"},
		"no keys":          {func(p *fleet.JoinProof) { p.Check = entity.KeyCheckValues{} }, fault.Conflict, "check values differ"},
		"no signature":     {func(p *fleet.JoinProof) { p.Signature = nil }, fault.Forbidden, "not signed by the approved node key"},
		"another's proof":  {func(p *fleet.JoinProof) { p.Signature = other.sign(entity.JoinCompleteDigest(id, &p.Check)) }, fault.Forbidden, "not signed"},
		"another purpose":  {func(p *fleet.JoinProof) { p.Signature = j.sign(j.says.RequestDigest()) }, fault.Forbidden, "not signed"},
		"another's number": {func(p *fleet.JoinProof) { p.Signature = j.sign(entity.JoinCompleteDigest(otherID, &p.Check)) }, fault.Forbidden, "not signed"},
	} {
		c.clock.Add(int64(time.Minute))
		err := j.complete(id, test.change)
		if t.Run(name, func(t *testing.T) { wantError(t, err, test.kind, test.says) }); c.store.Node.View().Member(member(2)) != nil {
			t.Fatalf("%s: it is a member", name)
		}
	}
	c.clock.Add(int64(time.Minute))
	_, err := other.status(id)
	wantError(t, err, fault.Unauthenticated, "already used or expired")
	if err := j.complete(id, nil); err != nil {
		t.Fatal(err)
	}
	c.clock.Add(int64(fleet.JoinLifetime))
	wantError(t, j.complete(id, nil), fault.Unauthenticated, "already used or expired")
}

// Join polling is limited to about one request per second.
func TestJoinPollsAreBounded(t *testing.T) {
	c := newClusterFixture(t)
	j := c.newJoiner(2)
	id := j.mustRequest().ID
	c.frozen.Store(time.Now().Add(time.Minute).UnixNano())
	var err error
	tries := 0
	for ; err == nil && tries < 100; tries++ {
		_, err = j.status(id)
	}
	if fault.Of(err) != fault.RateLimited || tries > 20 {
		t.Fatalf("after %d: %v", tries, err)
	}
	for range 20 {
		c.frozen.Add(int64(time.Second))
		if _, err := j.status(id); err != nil {
			t.Fatal(err)
		}
	}
}

// A join request fails if it cannot be audited.
func TestJoinNeedsTheAuditLog(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	j := c.newJoiner(2)
	id := j.mustRequest().ID
	j.approve(id)
	c.audit.fail.Store(true)
	_, err := j.status(id)
	wantError(t, err, fault.AuditUnavailable, "")
	wantError(t, j.complete(id, nil), fault.AuditUnavailable, "")
	if c.store.Node.View().Member(member(2)) != nil {
		t.Error("it is a member all the same")
	}
	c.audit.fail.Store(false)
}
