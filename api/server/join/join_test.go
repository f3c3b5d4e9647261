package join

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"encoding/json/v2"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

// joinID identifies the join request of node_2 that newCluster creates.
const joinID = "join_2"

// newCluster returns a cluster in which a node with the secret of testSecret waits for approval.
func newCluster(tb testing.TB) (*enginetest.Node, entity.Join) {
	tb.Helper()
	c := enginetest.New(tb)
	return c, c.RequestJoin(2, testSecret().Hash(), entity.JoinWrap)
}

// decide approves or denies the request of newCluster as an operator.
func decide(t *testing.T, c *enginetest.Node, j entity.Join, approve bool) {
	t.Helper()
	c.AddUser(entity.User{ID: "user_1", Name: "alice", Roles: []entity.Role{entity.Operator}})
	var err error
	if call := enginetest.UserCall("user_1"); approve {
		_, err = c.Engine.Membership.ApproveJoin(t.Context(), call, j.ID, entity.FormatFingerprint(j.Fingerprint()))
	} else {
		_, err = c.Engine.Membership.DenyJoin(t.Context(), call, j.ID)
	}
	c.Check(err)
}

// serve starts a handler over TLS and returns its address and a client that trusts it.
func serve(t *testing.T, c *enginetest.Node) (*httptest.Server, *Client) {
	t.Helper()
	var log bytes.Buffer
	server := httptest.NewTLSServer(Handler(c.Engine, slog.New(slog.NewTextHandler(&log, nil))))
	t.Cleanup(func() {
		server.Close()
		if strings.Contains(log.String(), secretText) {
			t.Error("the secret stands in the log")
		}
	})
	return server, &Client{HTTP: server.Client(), Addresses: []string{strings.TrimPrefix(server.URL, "https://")}}
}

func testSecret() Secret { return Secret(bytes.Repeat([]byte{7}, 32)) }

// secretText is the wire encoding of testSecret.
const secretText = "BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc="

// TestRequest checks that a join request is signed and that all its fields reach the cluster.
func TestRequest(t *testing.T) {
	t.Parallel()
	c := enginetest.New(t)
	c.InviteNode(2, testSecret().Hash())
	invited := c.State.Snapshot()
	_, client := serve(t, c)
	key, public := c.NodeKey("node_2")
	// Nothing is wrapped for the join key, so any modulus of the right size will do.
	joinKey, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).SetBytes(bytes.Repeat([]byte{0xff}, 512)),
		E: 65537})
	c.Check(err)
	base := Request{
		Secret: testSecret(), Node: "node_2", Name: "host", Address: "h:8444", NodeKey: public,
		CommandVersion: command.LatestVersion(), Program: "1.0",
	}
	wrap, shared := base, base
	wrap.Method, wrap.JoinKey, wrap.OAEP, wrap.API = entity.JoinWrap, joinKey, "SHA-256", "h:8443"
	shared.Method, shared.Check = entity.JoinShared, c.Peers.KeyCheckValues()
	for _, r := range []Request{wrap, shared} {
		c.State.Rollback(invited)
		c.Check(r.Sign(key))
		changed := r
		changed.Name = "another"
		if _, err := client.Request(t.Context(), changed); fault.Of(err) != fault.Forbidden ||
			!strings.Contains(err.Error(), "not signed") {
			t.Errorf("changed behind the signature: %v", err)
		}
		got, err := client.Request(t.Context(), r)
		c.Check(err)
		stored := c.State.View().Join(got.ID)
		want := &entity.Join{
			Hash: testSecret().Hash(), Node: r.Node, Name: r.Name, Address: r.Address, API: r.API, Method: r.Method,
			NodeKey: public, JoinKey: r.JoinKey, OAEP: r.OAEP, Check: r.Check, CommandVersion: r.CommandVersion,
			Program: r.Program,
		}
		if stored.RequestDigest() != want.RequestDigest() ||
			got.Fingerprint != entity.FormatFingerprint(want.Fingerprint()) {
			t.Errorf("%+v: the cluster stored %+v", got, stored)
		}
		if source := c.Audit.Last(t).Source; source != "127.0.0.1" {
			t.Errorf("the source is %q", source)
		}
	}
}

func TestStatus(t *testing.T) {
	t.Parallel()
	c, j := newCluster(t)
	_, client := serve(t, c)
	expect := func(want Status) {
		t.Helper()
		if got, err := client.Status(t.Context(), joinID, testSecret()); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, %+v, %v, want %+v", got, got.Approved, err, want)
		}
	}
	waiting := c.State.Snapshot()
	expect(Status{State: entity.JoinWaiting})
	decide(t, c, j, false)
	expect(Status{State: entity.JoinDenied})

	c.State.Rollback(waiting)
	decide(t, c, j, true)
	member := func(id string) Member {
		m := c.State.View().Member(id)
		return Member{ID: id, Address: m.Address, Key: m.Key}
	}
	cluster := c.State.View().Cluster()
	transfer, err := c.Peers.TransferKeys(t.Context(), nil, "")
	c.Check(err)
	approved := &Approved{
		ClusterID: cluster.ID, CACertificate: cluster.CACertificate, CAKey: cluster.CAKey, Check: transfer.Check,
		Members: []Member{member("node_1")}, CommandVersion: command.LatestVersion(), Transfer: &transfer,
	}
	expect(Status{State: entity.JoinApproved, Approved: approved})
	c.Apply(command.CompleteJoin{ID: joinID, At: enginetest.Start})
	approved.Transfer, approved.Members = nil, append(approved.Members, member("node_2"))
	expect(Status{State: entity.JoinDone, Approved: approved})
}

func TestComplete(t *testing.T) {
	t.Parallel()
	c, j := newCluster(t)
	decide(t, c, j, true)
	_, client := serve(t, c)
	key, _ := c.NodeKey(j.Node)
	if err := client.Complete(t.Context(), joinID, testSecret(), c.Peers.KeyCheckValues(), key); err != nil {
		t.Fatal(err)
	}
	if c.State.View().Member(j.Node) == nil {
		t.Error("the node is not a member")
	}
}

// TestErrors checks that error kinds reach the joining node and that all invalid join codes get the same message.
func TestErrors(t *testing.T) {
	t.Parallel()
	c, j := newCluster(t)
	decide(t, c, j, true)
	_, client := serve(t, c)
	key, _ := c.NodeKey(j.Node)
	failWith := func(failure error) error {
		c.State.FailWrites(failure)
		return client.Complete(t.Context(), joinID, testSecret(), c.Peers.KeyCheckValues(), key)
	}
	for _, kind := range fault.Kinds() {
		err := failWith(&fault.Error{Kind: kind, Op: "test", Detail: "detail", RetryAfter: 1500 * time.Millisecond})
		wait := fault.RetryAfterOf(err)
		if fault.Of(err) != kind || wait != 2*time.Second {
			t.Errorf("%s: %v, wait %s", kind.Code(), err, wait)
		}
		if kind == fault.Unauthenticated && !strings.Contains(err.Error(), "invitation code is unknown") {
			t.Errorf("got %v, want an error saying that the invitation code is unknown", err)
		}
	}
	fields := []fault.Field{{Name: "node_key", Detail: "is none"}}
	err := failWith(&fault.Error{Kind: fault.Malformed, Op: "test", Detail: "a field", Fields: fields})
	if !strings.Contains(fmt.Sprint(err), "a field; node_key: is none") {
		t.Errorf("got %v, want the detail followed by the field error", err)
	}
	if err := failWith(errors.New("something inside")); fault.Of(err) != fault.Internal ||
		strings.Contains(err.Error(), "something inside") {
		t.Errorf("got %v, want fault.Internal without the cause", err)
	}
}

// TestClientTriesNextAddress checks that the client fails over when a node is unreachable or unavailable, but not after
// a definitive response.
func TestClientTriesNextAddress(t *testing.T) {
	good, _ := newCluster(t)
	server, client := serve(t, good)
	address := client.Addresses[0]
	sick := enginetest.New(t) // it does not know the secret
	sick.State.SetStale(true)
	other := httptest.NewUnstartedServer(Handler(sick.Engine, nil))
	other.TLS = server.TLS.Clone()
	other.StartTLS()
	defer other.Close()
	second := strings.TrimPrefix(other.URL, "https://")
	for name, list := range map[string][]string{
		"dead, good": {"127.0.0.1:1", address}, "sick, good": {second, address}, "good, dead": {address, "127.0.0.1:1"},
	} {
		client.Addresses = list
		if got, err := client.Status(t.Context(), joinID, testSecret()); err != nil ||
			got.State != entity.JoinWaiting {
			t.Errorf("%s: got %+v, %v, want state %v", name, got, err, entity.JoinWaiting)
		}
	}
	client.Addresses = []string{"127.0.0.1:1", second}
	if _, err := client.Status(t.Context(), joinID, testSecret()); !fault.Of(err).Retryable() ||
		!strings.Contains(err.Error(), fault.StaleReplica.Code()) {
		t.Errorf("got %v, want a retryable error naming stale-replica", err)
	}
	sick.State.SetStale(false)
	client.Addresses = []string{second, address}
	if _, err := client.Status(t.Context(), joinID, testSecret()); fault.Of(err) != fault.Unauthenticated {
		t.Errorf("got %v, want fault.Unauthenticated", err)
	}
	client.Addresses = nil
	if _, err := client.Status(t.Context(), joinID, testSecret()); fault.Of(err) != fault.Malformed {
		t.Errorf("got %v, want fault.Malformed", err)
	}
	client.Addresses = []string{"no address"}
	if _, err := client.Status(t.Context(), joinID, testSecret()); err == nil {
		t.Error("no error")
	}
}

// TestUnexpectedResponses checks that the client rejects responses that are not from a cluster and never sends the
// secret to a redirect target.
func TestUnexpectedResponses(t *testing.T) {
	var status int
	var header, body string
	asked := 0
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked++
		name, value, _ := strings.Cut(header, ": ")
		w.Header().Set(name, value)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	client := &Client{HTTP: server.Client(), Addresses: []string{strings.TrimPrefix(server.URL, "https://")}}
	withMember := func(fields string) string {
		return `{"state":"approved","approved":{"members":[{"key":"` + secretText + `",` + fields + `}]}}`
	}
	const jsonType, problemType = "Content-Type: application/json", "Content-Type: application/problem+json"
	for name, resp := range map[string]struct {
		status       int
		header, body string
	}{
		"a page":          {200, "Content-Type: text/html", "<html>"},
		"no JSON":         {200, jsonType, "{"},
		"too long":        {200, jsonType, `{"state":"` + strings.Repeat("a", maxResponseBytes) + `"}`},
		"a redirect":      {307, "Location: " + server.URL + "/elsewhere", ""},
		"half a problem":  {400, problemType, "{"},
		"created":         {201, jsonType, `{"state":"waiting"}`},
		"unknown problem": {400, problemType, `{"code":"new"}`},

		"waiting, with keys":     {200, jsonType, `{"state":"waiting","approved":{}}`},
		"approved, without":      {200, jsonType, `{"state":"approved"}`},
		"no state":               {200, jsonType, `{"state":"unknown"}`},
		"a member without an id": {200, jsonType, withMember(`"id":"","address":"h:8444"`)},
		"a member nowhere":       {200, jsonType, withMember(`"id":"node_1","address":"h"`)},
	} {
		status, header, body, asked = resp.status, resp.header, resp.body, 0
		if _, err := client.Status(t.Context(), joinID, testSecret()); fault.Of(err) != fault.Internal || asked != 1 {
			t.Errorf("%s: %v, asked %d times", name, err, asked)
		}
	}
}

// TestBadRequests checks that invalid requests get a problem document that does not quote the input.
func TestBadRequests(t *testing.T) {
	c, j := newCluster(t)
	decide(t, c, j, true)
	server, _ := serve(t, c)
	const good = `{"id":"join_2","secret":"` + secretText + `"}`
	for name, test := range map[string]struct {
		method, path, media, body string
		status                    int
	}{
		"well":            {"POST", "/v1/status", "application/json", good, 200},
		"well, charset":   {"POST", "/v1/status", "application/json; charset=utf-8", good, 200},
		"GET":             {"GET", "/v1/status", "application/json", good, 404},
		"another path":    {"POST", "/v1/other", "application/json", good, 404},
		"the API":         {"GET", "/api/v1/cluster", "", "", 404},
		"no media type":   {"POST", "/v1/status", "", good, 400},
		"a form":          {"POST", "/v1/status", "application/x-www-form-urlencoded", good, 400},
		"a query":         {"POST", "/v1/status?a=b", "application/json", good, 400},
		"nothing":         {"POST", "/v1/status", "application/json", "", 400},
		"null":            {"POST", "/v1/request", "application/json", "[]", 400},
		"unknown member":  {"POST", "/v1/status", "application/json", good[:len(good)-1] + `,"x":1}`, 400},
		"twice":           {"POST", "/v1/status", "application/json", good[:len(good)-1] + `,"id":"x"}`, 400},
		"another case":    {"POST", "/v1/status", "application/json", strings.Replace(good, `"id"`, `"ID"`, 1), 400},
		"more behind":     {"POST", "/v1/status", "application/json", good + "{}", 400},
		"number for text": {"POST", "/v1/status", "application/json", strings.Replace(good, `"join_2"`, "1", 1), 400},
		"bad base64":      {"POST", "/v1/status", "application/json", strings.Replace(good, "BwcH", "B?cH", 1), 400},
		"huge":            {"POST", "/v1/status", "application/json", strings.Repeat(" ", maxBodyBytes+1) + good, 413},
	} {
		t.Run(name, func(t *testing.T) {
			before := len(c.Audit.Records())
			r, err := http.NewRequestWithContext(t.Context(), test.method, server.URL+test.path, strings.NewReader(test.body))
			if err != nil {
				t.Fatal(err)
			}
			r.Header.Set("Content-Type", test.media)
			resp, err := server.Client().Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			if resp.StatusCode != test.status || resp.Header.Get("Cache-Control") != "no-store" || resp.Header.Get("X-Request-Id") == "" {
				t.Fatalf("got %s %v: %s, want %d with no-store and a request ID",
					resp.Status, resp.Header, body, test.status)
			}
			records := c.Audit.Records()[before:]
			if test.status == 200 {
				if len(records) != 1 || records[0].Result != audit.Success || resp.Header.Get("Audit-Receipt") == "" {
					t.Errorf("the cluster was not asked, or there is no receipt")
				}
				return
			}
			var p wire.Problem
			if err := json.Unmarshal(body, &p); err != nil || p.Status != test.status || p.RequestID == "" {
				t.Errorf("got %v, %s, want a problem with status %d and a request ID", err, body, test.status)
			}
			if bytes.Contains(body, []byte("BwcHBwcH")) || bytes.Contains(body, []byte("join_2")) {
				t.Errorf("it quotes what was sent: %s", body)
			}
			if want := test.status != 404; want != (len(records) == 1) || want && records[0].Code != p.Code {
				t.Errorf("recorded: %+v", records)
			}
		})
	}
	// A secret of the wrong length is rejected even if its hash matches.
	for i, secret := range [][]byte{{}, {0}, bytes.Repeat([]byte{7}, 41)} {
		c.Clock.Advance(time.Minute) // wrong secrets are throttled
		j := c.RequestJoin(4+i, sha256.Sum256(secret), entity.JoinShared)
		body := `{"id":"` + j.ID + `","secret":"` + base64.StdEncoding.EncodeToString(secret) + `"}`
		resp, err := server.Client().Post(server.URL+"/v1/status", "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusUnauthorized {
			t.Errorf("a secret of %d bytes: %s", len(secret), resp.Status)
		}
	}
}

// FuzzRequest checks that the handler never panics and always responds with JSON.
func FuzzRequest(f *testing.F) {
	c, _ := newCluster(f)
	h := Handler(c.Engine, nil)
	for i := range 3 {
		f.Add(i, `{"id":"join_2","secret":"`+secretText+`"}`)
		f.Add(i, `{"node":"n","node_key":"AAAA","check":{"master":"AAAA"},"command_version":1}`)
	}
	f.Fuzz(func(t *testing.T, i int, body string) {
		path := []string{"/v1/request", "/v1/status", "/v1/complete"}[uint(i)%3]
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, path, strings.NewReader(body))
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		var fields map[string]any
		if err := json.Unmarshal(w.Body.Bytes(), &fields); err != nil || w.Code >= 500 {
			t.Fatalf("%q: got %d %s, want a status below 500 with a JSON body", body, w.Code, w.Body)
		}
	})
}

// TestClockSkew checks that response latency is not mistaken for clock skew.
func TestClockSkew(t *testing.T) {
	remote := time.Unix(1_800_000_000, 0)
	for name, c := range map[string]struct{ from, to, want time.Duration }{
		"the same time":             {0, time.Millisecond, 0},
		"a fraction of a second":    {999 * time.Millisecond, time.Second, 0},
		"a slow answer":             {-time.Minute, time.Minute, 0},
		"ahead":                     {time.Hour, time.Hour + time.Second, time.Hour - time.Second},
		"behind":                    {-time.Hour - time.Second, -time.Hour, -time.Hour},
		"behind, and a slow answer": {-time.Hour, -time.Minute, -time.Minute},
	} {
		if got := clockSkew(remote, remote.Add(c.from), remote.Add(c.to)); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestConnectionErrorsAreExplained checks that the error detail names the connection problem, because the setup API
// does not return wrapped causes.
func TestConnectionErrorsAreExplained(t *testing.T) {
	_, client := serve(t, enginetest.New(t))
	client.HTTP = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{Time: func() time.Time { return time.Unix(0, 0) }}}}
	_, err := client.Status(t.Context(), joinID, testSecret())
	e, ok := errors.AsType[*fault.Error](err)
	if !ok || e.Kind != fault.Unavailable || !strings.Contains(e.Detail, client.Addresses[0]) || !strings.Contains(e.Detail, "certificate") {
		t.Errorf("got %v, want fault.Unavailable naming the address and the certificate", err)
	}
}
