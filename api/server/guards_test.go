package server_test

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/engine"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/service/policies"
	"cryptoserve/tools/dev/testenv"
)

// guard is a row of the matrix of guards and protocols.
type guard struct {
	// check sends requests that the guard must reject. It runs for every protocol that is not exempt.
	check    func(c cell)
	exempt   map[string]string // reasons by protocol
	resource string            // the function in package quota that defines the guard's resource, if any
	slow     bool              // it waits for a queue's timeout
}

// cell is one guard on one protocol, with its own node.
type cell struct {
	*site
	protocol
	t *testing.T
}

func (s *site) allows(err error) {
	s.tb.Helper()
	if err != nil {
		s.tb.Fatalf("a permitted request failed: %v", err)
	}
}

func (s *site) rejects(err error, pattern string) {
	s.tb.Helper()
	if err == nil || !regexp.MustCompile(pattern).MatchString(err.Error()) {
		s.tb.Errorf("got %v; want an error that matches %q", err, pattern)
	}
}

// after returns a check that the owner can reveal data before a change, and that the change stops it.
func after(change func(cell), pattern string) func(cell) {
	return func(c cell) {
		c.allows(c.reveal(c.site, c.owner))
		change(c)
		c.rejects(c.reveal(c.site, c.owner), pattern)
	}
}

// once returns a check that a setting lets the owner reveal data only once. The engine's clock does not advance.
func once(edit func(*entity.Settings), pattern string) func(cell) {
	return func(c cell) {
		c.changeSettings(edit)
		after(func(cell) {}, pattern)(c)
	}
}

// newReader returns a caller without a grant for the owner's keys. Its KMIP client may only read.
func (s *site) newReader() *caller {
	c := s.newCaller(enginetest.TenantID, applications.ApplicationSpec{Name: "reader"}, applications.KMIPEnrollment{Store: "owner-kmip", ReadOnly: true})
	c.session = sessionToken(carol)
	return c
}

const (
	errCredential = "authentication required|is disabled|invalid token|not enrolled|401 Unauthorized"
	errDenied     = "permission denied"
	errMemory     = "request memory"
)

var (
	errDiverged = fault.New(fault.Unavailable, "test", "the state has diverged")
	oneRequest  = entity.Rate{PerSecond: 1, Burst: 1}
)

var guards = map[string]guard{
	"authentication": {check: func(c cell) {
		unknown, _ := selfSigned(c.t)
		stranger := &caller{token: c.owner.token + "x", certificate: *unknown, idle: c.newReader().idle}
		c.rejects(c.reveal(c.site, stranger), errCredential)
	}},
	"revocation": {check: after(func(c cell) {
		_, err := c.Engine.Applications.SetApplicationStatus(c.t.Context(), enginetest.UserCall(alice), c.application(c.owner).ID, entity.Disabled)
		c.Check(err)
	}, errCredential)},
	"revoked parent token": {
		exempt: map[string]string{"KMIP": "KMIP clients have no tokens"},
		check: func(c cell) {
			parent, hash := auth.NewOpaqueToken()
			_, err := c.Engine.Authn.IssueOpaqueToken(c.t.Context(), c.Call(), c.owner.app.ID, authn.OpaqueTokenSpec{Hash: hash})
			c.Check(err)
			var body strings.Builder
			c.allows(c.fetch(&body, parent, "POST /v1/auth/token/create", "{}"))
			c.owner.token = regexp.MustCompile(auth.OpaquePrefix + `[\w-]+`).FindString(body.String())
			after(func(c cell) { c.Apply(command.RevokeOpaqueToken{Hash: hash}) }, errCredential)(c)
		},
	},
	"disabled tenant": {check: func(c cell) {
		neighbor := c.newNeighbor()
		c.allows(c.unapproved(c.site, neighbor))
		c.Apply(command.SetTenantStatus{Tenant: neighbor.app.Tenant, Status: entity.Disabled})
		c.rejects(c.unapproved(c.site, neighbor), errCredential)
	}},
	"tenant isolation": {check: func(c cell) {
		c.allows(c.reveal(c.site, c.owner))
		c.rejects(c.reveal(c.site, c.newNeighbor()), "(?i)decryption failed|not found")
	}},
	"roles and grants": {check: func(c cell) {
		c.allows(c.create(c.site, c.owner, "first", false))
		c.rejects(c.create(c.site, c.newReader(), "second", false), errDenied)
	}},
	"authorization before a large input": {check: func(c cell) {
		c.rejects(c.large(c.site, c.owner), "400 Bad Request|malformed")
		c.rejects(c.large(c.site, c.newReader()), errDenied)
	}},
	"policy": {
		exempt: map[string]string{"KMIP": "policies apply to contexts, and KMIP objects belong to a store"},
		check: after(func(c cell) {
			_, err := c.Engine.Policies.CreatePolicy(c.t.Context(), enginetest.UserCall(alice), policies.PolicySpec{Name: "never", Expression: "false"})
			c.Check(err)
		}, "policy never"),
	},
	"address rate limit": {check: once(func(s *entity.Settings) { s.AddressRate = oneRequest }, "requests from this address")},
	"subject rate limit": {check: once(func(s *entity.Settings) { s.SubjectRate = oneRequest }, "requests from this subject")},
	"context rate limit": {check: once(func(s *entity.Settings) { s.ContextRate = oneRequest }, "requests in this context")},
	"decryption budget": {check: once(func(s *entity.Settings) {
		s.Budget = &entity.Budget{Records: 1, Seconds: 60}
	}, "decryption budget")},
	"memory for a request": {resource: "RequestMemory", check: after(func(c cell) { c.leaveMemory(c.t, 0) }, errMemory)},
	"memory for a list": {resource: "RequestMemory", check: func(c cell) {
		c.fill(c.site, 300)
		c.allows(c.list(c.site, c.owner))
		c.leaveMemory(c.t, quota.RequestBytes+8<<10)
		c.rejects(c.list(c.site, c.owner), errMemory)
		if r := c.Audit.Last(c.t); r.Result == audit.Success {
			c.t.Errorf("the rejection was not audited: %+v", r.Record)
		}
	}},
	"one long list per caller": {slow: true, check: func(c cell) {
		c.fill(c.site, 4100)
		pacer := c.Engine.Admission.NewListPacer(callOf(c.application(c.owner)))
		c.Check(pacer.MarkLong(c.t.Context()))
		c.rejects(c.list(c.site, c.owner), "already has an unpaginated list")
		pacer.End()
		c.allows(c.list(c.site, c.owner))
	}},
	"list queue": {resource: "ListWork", slow: true, check: func(c cell) {
		c.fill(c.site, 20)
		c.fillListSlots()
		c.rejects(c.list(c.site, c.owner), "too many operations")
	}},
	"slow work queue": {resource: "SlowWork", check: func(c cell) {
		c.fillSlowWork()
		c.allows(c.create(c.site, c.owner, "fast", false))
		c.rejects(c.create(c.site, c.owner, "slow", true), errSlowWork)
	}},
	"concurrent key creations": {slow: true, check: func(c cell) {
		c.checkCreationLimit(max(16, runtime.GOMAXPROCS(0)/2), false)
	}},
	"concurrent RSA key creations": {slow: true, check: func(c cell) {
		c.checkCreationLimit(max(1, runtime.GOMAXPROCS(0)/2), true)
	}},
	"key version quota": {
		exempt: map[string]string{"KMIP": "KMIP objects have no key versions; cluster/state tests their own quotas"},
		check: func(c cell) {
			c.fillSlowWork()
			c.versions.Store(2_000_000)
			c.rejects(c.create(c.site, c.owner, "more", true), "quota of [0-9]+ key versions")
		},
	},
	"FIPS mode": {check: func(c cell) {
		c.allows(c.unapproved(c.site, c.owner))
		s := newSite(c.t, func(c *engine.Config) { c.FIPS = algs.Enabled })
		s.rejects(c.unapproved(s, s.owner), "FIPS")
	}},
	"audit record": {check: func(c cell) {
		reader := c.newReader()
		c.allows(c.reveal(c.site, c.owner))
		if r := c.Audit.Last(c.t); r.Result != audit.Success || r.Subject != c.application(c.owner).ID {
			c.t.Errorf("the record of a success: %+v", r.Record)
		}
		c.rejects(c.large(c.site, reader), errDenied)
		if r := c.Audit.Last(c.t); r.Result != audit.Denied || r.Subject != c.application(reader).ID {
			c.t.Errorf("the record of a denial: %+v", r.Record)
		}
	}},
	"audit failure": {check: after(func(c cell) { c.failAudit() }, "audit record could not be written")},
	"sealed":        {check: after(func(c cell) { close(c.sealing) }, "is sealed")},
	"standby":       {check: after(func(c cell) { c.standby.Store(true) }, "is a standby")},
	"diverged":      {check: after(func(c cell) { c.stopped.Store(true) }, "has diverged")},
	"read lease": {
		check: after(func(c cell) {
			c.State.SetStale(true)
			c.partitioned.Store(true)
		}, "quorum"),
	},
}

// unshared gives the reason why a resource of package quota has no row.
var unshared = map[string]string{
	"Connections":     "it limits the HTTP listener, before a request has a protocol",
	"KMIPHandshakes":  "it limits the KMIP listener",
	"KMIPConnections": "it limits the KMIP listener",
	"Rejections":      "it limits error responses on HTTP/2; other connections have one response at a time",
	"Streams":         "only the REST API has streams",
	"Spool":           "only the REST API has streams",
	"VersionSearches": "only the REST API accepts data without its key version",
	"PasswordWork":    "only the REST API hashes passwords",
	"SignIns":         "only the REST API has password logins",
	"TokenWaits":      "only the Vault-compatible API issues tokens at a login",
	"HSMWork":         "the engine applies it to its HSM interface, which no protocol can bypass",
}

// TestGuardMatrix checks invariant 17 for admission: every guard holds on every protocol.
func TestGuardMatrix(t *testing.T) {
	t.Parallel()
	for name, g := range guards {
		t.Run(name, func(t *testing.T) {
			if g.slow {
				testenv.Slow(t)
			}
			t.Parallel()
			var cells sync.WaitGroup // they wait for their timeouts together
			for name, p := range protocols {
				if g.exempt[name] == "" {
					cells.Go(func() { t.Run(name, func(t *testing.T) { g.check(cell{newSite(t), p, t}) }) })
				}
			}
			for title, v := range variants {
				if slices.Contains(v.guards, name) {
					t.Run(title, func(t *testing.T) {
						s := newSite(t)
						g.check(cell{s, v.prepare(s), t})
					})
				}
			}
			cells.Wait()
		})
	}
}

func TestGuardMatrixIsComplete(t *testing.T) {
	testenv.Convention(t)
	t.Parallel()
	served := []string{"REST"}
	for field := range reflect.TypeFor[server.Config]().Fields() {
		if field.Type.Kind() == reflect.Pointer && field.Type.Elem().Name() == field.Name+"Config" {
			served = append(served, field.Name)
		}
	}
	if slices.Sort(served); !slices.Equal(served, slices.Sorted(maps.Keys(protocols))) {
		t.Errorf("the server has the protocols %q; each needs an entry in protocols_test.go", served)
	}
	for name, p := range protocols {
		for field, value := range reflect.ValueOf(p).Fields() {
			if value.IsNil() {
				t.Errorf("%s lacks %s", name, field.Name)
			}
		}
	}
	for title, v := range variants {
		if i := slices.IndexFunc(v.guards, func(name string) bool { return guards[name].check == nil }); i >= 0 {
			t.Errorf("%s names the unknown guard %q", title, v.guards[i])
		}
	}
	covered := map[string]bool{}
	for name, g := range guards {
		covered[g.resource] = true
		for exempt, reason := range g.exempt {
			if !slices.Contains(served, exempt) || strings.TrimSpace(reason) == "" {
				t.Errorf("%s: the exemption for %q needs a protocol and a reason", name, exempt)
			}
		}
	}
	file, err := parser.ParseFile(token.NewFileSet(), "../../engine/access/quota/resources.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && covered[f.Name.Name] == (unshared[f.Name.Name] != "") {
			t.Errorf("quota.%s needs either a row in guards or a reason in unshared", f.Name.Name)
		}
	}
}

// checkCreationLimit blocks the permitted creations in their commits. One more request must then run out of time.
func (c cell) checkCreationLimit(limit int, rsa bool) {
	release := make(chan struct{})
	entered := make(chan struct{}, limit)
	var commits atomic.Int64
	s := newSite(c.t)
	impatient := s.withKeyTimeout(10 * time.Second) // only for the request that generates no key
	s.State.OnPropose(func(context.Context) error {
		if commits.Add(1) <= int64(limit) {
			entered <- struct{}{}
			<-release
		}
		return nil
	})

	results := make(chan error, limit)
	for i := range limit {
		go func() { results <- c.create(s, s.owner, "key-"+strconv.Itoa(i), rsa) }()
	}
	for range limit {
		select {
		case <-entered:
		case err := <-results:
			close(release)
			c.t.Fatalf("a permitted creation ended before its commit: %v", err)
		}
	}

	if rsa {
		s.allows(c.create(s, s.owner, "cheap", false))
	}
	s.rejects(c.create(impatient, impatient.owner, "last", rsa), "too many keys concurrently")

	close(release)
	for range limit {
		s.allows(<-results)
	}
}
