package engine_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

func TestRegister(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	register := func(spec iam.RegisterSpec) (iam.Registration, error) {
		return a.engine.RegisterApplication(t.Context(), callOf(a.developer), spec)
	}
	first, err := register(iam.RegisterSpec{Name: "service"})
	if err != nil {
		t.Fatal(err)
	}
	app := first.Application
	if !first.New || app.Team != "default" || app.Environment != "development" || app.CreatedBy != a.developer.ID || len(app.SealedKey) == 0 ||
		!slices.Equal(app.Grants, fullGrants("default")) {
		t.Errorf("the new application is %+v", app)
	}
	var again iam.Registration
	records := a.records(func() {
		again, err = register(iam.RegisterSpec{Name: "service", Contexts: []string{"user-pii", "open", "default"}})
	})
	if err != nil || again.New || again.Application.ID != app.ID || !slices.Equal(again.Missing, []string{"open", "user-pii"}) {
		t.Errorf("the second time: %+v, %v", again, err)
	}
	if !slices.Equal(again.Application.Grants, fullGrants("default")) {
		t.Errorf("registering again widened the grants to %v", again.Application.Grants)
	}
	if len(records) != 1 || records[0].Result != audit.Success || records[0].Resource != app.ID {
		t.Errorf("recorded %+v", records)
	}
	if other, err := register(iam.RegisterSpec{Name: "service", Environment: "production"}); err != nil || !other.New {
		t.Errorf("in another environment: %+v, %v", other, err)
	}
	theirs, err := a.engine.RegisterApplication(t.Context(), callOf(a.other), iam.RegisterSpec{Name: "service"})
	if err != nil || !theirs.New || theirs.Application.ID == app.ID {
		t.Errorf("of another user: %+v, %v", theirs, err)
	}
	if _, err := a.engine.SetApplicationStatus(t.Context(), callOf(a.developer), app.ID, entity.Disabled); err != nil {
		t.Fatal(err)
	}
	if _, err := register(iam.RegisterSpec{Name: "service"}); !errors.Is(err, fault.Conflict) {
		t.Errorf("a disabled one: %v", err)
	}
}

func TestRegisterKeepsRevocation(t *testing.T) {
	t.Parallel()
	a, ctx := newAppFixture(t), t.Context()
	for name, environment := range map[string]string{"job": "development", "task": ""} {
		register := func() error {
			return errorOf(a.engine.RegisterApplication(ctx, callOf(a.developer), iam.RegisterSpec{Name: name}))
		}
		app, err := a.engine.CreateApplication(ctx, callOf(a.developer), iam.ApplicationSpec{Name: name, Environment: environment})
		a.check(err)
		a.check(a.engine.RevokeTokens(ctx, callOf(a.admin), app.ID))
		wantError(t, register(), fault.Conflict, "client-key add "+app.ID)
		a.addClientKey(a.developer, app, name[0])
		a.check(register())
	}
}

func TestExplicitRegistrationAfterRevocation(t *testing.T) {
	t.Parallel()
	a, ctx := newAppFixture(t), t.Context()
	spec := iam.RegisterSpec{Name: "job", Explicit: true}
	first, err := a.engine.RegisterApplication(ctx, callOf(a.developer), spec)
	a.check(err)
	a.check(a.engine.RevokeTokens(ctx, callOf(a.admin), first.Application.ID))
	if again, err := a.engine.RegisterApplication(ctx, callOf(a.developer), spec); err != nil || again.New {
		t.Errorf("got new %v and error %v, want the existing application", again.New, err)
	}
}

func TestRegisterRefuses(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	type spec = iam.RegisterSpec
	for name, c := range map[string]struct {
		call *usecase.Call
		spec spec
		want fault.Kind
		says string
	}{
		"nobody":            {callOf(nil), spec{Name: "a"}, fault.Unauthenticated, ""},
		"an application":    {a.call(), spec{Name: "a"}, fault.Forbidden, ""},
		"a viewer":          {callOf(a.viewer), spec{Name: "a"}, fault.Forbidden, ""},
		"the appliance":     {a.appliance(a.tenant), spec{Name: "a"}, fault.Forbidden, ""},
		"not grantable":     {callOf(a.developer), spec{Name: "a", Contexts: []string{"open", "user-pii"}}, fault.Forbidden, "context user-pii"},
		"no such context":   {callOf(a.developer), spec{Name: "a", Contexts: []string{"nowhere"}}, fault.NotFound, "nowhere"},
		"not in the tenant": {callOf(a.foreign), spec{Name: "a", Contexts: []string{"open"}}, fault.NotFound, "context not found: open"},
		"bad context":       {callOf(a.owner), spec{Name: "a", Contexts: []string{"a\x00b"}}, fault.Malformed, ""},
		"no name":           {callOf(a.owner), spec{}, fault.Malformed, ""},
		"name with a zero":  {callOf(a.owner), spec{Name: "mine\x00development"}, fault.Malformed, ""},
		"long name":         {callOf(a.owner), spec{Name: strings.Repeat("a", 257)}, fault.Malformed, ""},
		"long team":         {callOf(a.owner), spec{Name: "a", Team: strings.Repeat("a", 65)}, fault.Malformed, ""},
		"long environment":  {callOf(a.owner), spec{Name: "a", Environment: strings.Repeat("a", 33)}, fault.Malformed, ""},
		"long description":  {callOf(a.owner), spec{Name: "a", Description: strings.Repeat("a", 1025)}, fault.Malformed, ""},
	} {
		before := a.store.writes.Load()
		var err error
		records := a.records(func() { _, err = a.engine.RegisterApplication(t.Context(), c.call, c.spec) })
		if fault.Of(err) != c.want || c.says != "" && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if len(records) != 1 || records[0].Result != audit.Denied || a.store.writes.Load() != before {
			t.Errorf("%s: %d records", name, len(records))
		}
	}
}

// Each user can register a burst of ten times, then once every six seconds.
func TestRegisterIsBounded(t *testing.T) {
	a := newAppFixture(t)
	register := func(c *usecase.Call) error {
		_, err := a.engine.RegisterApplication(t.Context(), c, iam.RegisterSpec{Name: "service"})
		return err
	}
	for i := range 10 {
		if err := register(callOf(a.developer)); err != nil {
			t.Fatalf("%d: %v", i, err)
		}
	}
	if err := register(callOf(a.developer)); !errors.Is(err, fault.RateLimited) {
		t.Errorf("the eleventh time: %v", err)
	}
	if err := register(callOf(a.other)); err != nil {
		t.Errorf("another user: %v", err)
	}
	a.clock.Add(int64(7 * time.Second))
	if err := register(callOf(a.developer)); err != nil {
		t.Errorf("seven seconds later: %v", err)
	}
}

// Replicas that register concurrently get the same application.
func TestConcurrentRegistration(t *testing.T) {
	t.Parallel()
	a := newAppFixture(t)
	const copies = 5
	var arrived sync.WaitGroup
	arrived.Add(copies)
	a.store.onPropose = func(c command.Command) error {
		arrived.Done()
		arrived.Wait() // all replicas propose before any commits
		return nil
	}
	ids, isNew := make([]string, copies), make([]bool, copies)
	var all sync.WaitGroup
	for i := range copies {
		all.Go(func() {
			out, err := a.engine.RegisterApplication(t.Context(), callOf(a.developer), iam.RegisterSpec{Name: "service"})
			if err != nil {
				t.Error(err)
				return
			}
			ids[i], isNew[i] = out.Application.ID, out.New
		})
	}
	all.Wait()
	a.store.onPropose = nil
	slices.Sort(ids)
	if len(slices.Compact(ids)) != 1 {
		t.Errorf("the copies are %v", ids)
	}
	made := slices.DeleteFunc(isNew, func(b bool) bool { return !b })
	if len(made) != 1 {
		t.Errorf("%d copies were told that they are new", len(made))
	}
}

// Registration returns the other nodes' addresses for failover. A node that listens on all addresses is listed with the
// host that its peers use.
func TestRegisterReturnsNodeAddresses(t *testing.T) {
	t.Parallel()
	c := newClusterFixture(t)
	owner := c.userNamed("owner", entity.Owner)
	register := func() []string {
		t.Helper()
		_, err := c.engine.RegisterApplication(t.Context(), owner, iam.RegisterSpec{Name: "service", Contexts: []string{"user-pii"}})
		if err != nil {
			t.Fatal(err)
		}
		return c.engine.APIAddresses()
	}
	listens := func(n int, address string) {
		c.propose(command.UpdateMember{ID: member(n), Address: c.store.View().Member(member(n)).Address, API: address, CommandVersion: command.LatestVersion()})
	}
	listens(1, "node-1.example.com:8443")
	if got := register(); got != nil {
		t.Errorf("of a single node: %v", got)
	}
	c.addMember(2)
	c.addMember(3)
	listens(2, "0.0.0.0:8443")
	if got := register(); !slices.Equal(got, []string{"node-1.example.com:8443", "192.0.2.2:8443"}) {
		t.Errorf("%v", got)
	}
	want := []string{"https://keys:8443", "https://node-1.example.com:8443", "https://192.0.2.2:8443"}
	if got := c.engine.ServerURLs(want[0]); !slices.Equal(got, want) {
		t.Errorf("with a service name: %v", got)
	}
}
