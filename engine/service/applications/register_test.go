package applications_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/usecase"
)

func TestRegister(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	register := func(spec applications.RegisterSpec) (applications.Registration, error) {
		return a.Engine.Applications.RegisterApplication(t.Context(), testbed.CallOf(a.Developer), spec)
	}
	first, err := register(applications.RegisterSpec{Name: "service"})
	if err != nil {
		t.Fatal(err)
	}
	app := first.Application
	granted := []entity.Grant{{Context: "default", Encrypt: true, Decrypt: true, NamedKeys: entity.CoversNone}}
	if !first.New || app.Team != "default" || app.Environment != "development" || app.CreatedBy != a.Developer.ID || len(app.SealedKey) == 0 ||
		!slices.Equal(app.Grants, granted) {
		t.Errorf("the new application is %+v", app)
	}
	var again applications.Registration
	records := a.Records(func() {
		again, err = register(applications.RegisterSpec{Name: "service", Contexts: []string{"user-pii", "open", "default"}})
	})
	if err != nil || again.New || again.Application.ID != app.ID || !slices.Equal(again.Missing, []string{"open", "user-pii"}) {
		t.Errorf("the second time: %+v, %v", again, err)
	}
	if !slices.Equal(again.Application.Grants, granted) {
		t.Errorf("registering again widened the grants to %v", again.Application.Grants)
	}
	if len(records) != 1 || records[0].Result != audit.Success || records[0].Resource != app.ID {
		t.Errorf("got audit records %+v, want one success for %s", records, app.ID)
	}
	if other, err := register(applications.RegisterSpec{Name: "service", Environment: "production"}); err != nil || !other.New {
		t.Errorf("in another environment: %+v, %v", other, err)
	}
	theirs, err := a.Engine.Applications.RegisterApplication(t.Context(), testbed.CallOf(a.Other), applications.RegisterSpec{Name: "service"})
	if err != nil || !theirs.New || theirs.Application.ID == app.ID {
		t.Errorf("of another user: %+v, %v", theirs, err)
	}
	if _, err := a.Engine.Applications.SetApplicationStatus(t.Context(), testbed.CallOf(a.Developer), app.ID, entity.Disabled); err != nil {
		t.Fatal(err)
	}
	if _, err := register(applications.RegisterSpec{Name: "service"}); !errors.Is(err, fault.Conflict) {
		t.Errorf("a disabled one: %v", err)
	}
}

func TestRegisterKeepsRevocation(t *testing.T) {
	t.Parallel()
	a, ctx := testbed.NewAppFixture(t), t.Context()
	for name, environment := range map[string]string{"job": "development", "task": ""} {
		register := func() error {
			return testbed.ErrorOf(a.Engine.Applications.RegisterApplication(ctx, testbed.CallOf(a.Developer), applications.RegisterSpec{Name: name}))
		}
		app, err := a.Engine.Applications.CreateApplication(ctx, testbed.CallOf(a.Developer), applications.ApplicationSpec{Name: name, Environment: environment})
		a.Check(err)
		a.Check(a.Engine.Authn.RevokeTokens(ctx, testbed.CallOf(a.Admin), app.ID, false))
		testbed.WantError(t, register(), fault.Conflict, "client-key add "+app.ID)
		a.AddClientKey(a.Developer, app, name[0])
		a.Check(register())
	}
}

func TestExplicitRegistrationAfterRevocation(t *testing.T) {
	t.Parallel()
	a, ctx := testbed.NewAppFixture(t), t.Context()
	spec := applications.RegisterSpec{Name: "job", Explicit: true}
	first, err := a.Engine.Applications.RegisterApplication(ctx, testbed.CallOf(a.Developer), spec)
	a.Check(err)
	a.Check(a.Engine.Authn.RevokeTokens(ctx, testbed.CallOf(a.Admin), first.Application.ID, false))
	if again, err := a.Engine.Applications.RegisterApplication(ctx, testbed.CallOf(a.Developer), spec); err != nil || again.New {
		t.Errorf("got new %v and error %v, want the existing application", again.New, err)
	}
}

func TestRegisterRefuses(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	type spec = applications.RegisterSpec
	for name, c := range map[string]struct {
		call *usecase.Call
		spec spec
		want fault.Kind
		says string
	}{
		"nobody":            {testbed.CallOf(nil), spec{Name: "a"}, fault.Unauthenticated, ""},
		"an application":    {a.Call(), spec{Name: "a"}, fault.Forbidden, ""},
		"a viewer":          {testbed.CallOf(a.Viewer), spec{Name: "a"}, fault.Forbidden, ""},
		"the appliance":     {a.Appliance(a.Tenant), spec{Name: "a"}, fault.Forbidden, ""},
		"not grantable":     {testbed.CallOf(a.Developer), spec{Name: "a", Contexts: []string{"open", "user-pii"}}, fault.Forbidden, "context user-pii"},
		"no such context":   {testbed.CallOf(a.Developer), spec{Name: "a", Contexts: []string{"nowhere"}}, fault.NotFound, "nowhere"},
		"not in the tenant": {testbed.CallOf(a.Foreign), spec{Name: "a", Contexts: []string{"open"}}, fault.NotFound, "context not found: open"},
		"bad context":       {testbed.CallOf(a.Owner), spec{Name: "a", Contexts: []string{"a\x00b"}}, fault.Malformed, ""},
		"no name":           {testbed.CallOf(a.Owner), spec{}, fault.Malformed, ""},
		"name with a zero":  {testbed.CallOf(a.Owner), spec{Name: "mine\x00development"}, fault.Malformed, ""},
		"long name":         {testbed.CallOf(a.Owner), spec{Name: strings.Repeat("a", 257)}, fault.Malformed, ""},
		"long team":         {testbed.CallOf(a.Owner), spec{Name: "a", Team: strings.Repeat("a", 65)}, fault.Malformed, ""},
		"long environment":  {testbed.CallOf(a.Owner), spec{Name: "a", Environment: strings.Repeat("a", 33)}, fault.Malformed, ""},
		"long description":  {testbed.CallOf(a.Owner), spec{Name: "a", Description: strings.Repeat("a", 1025)}, fault.Malformed, ""},
	} {
		before := a.Store.Writes.Load()
		var err error
		records := a.Records(func() { _, err = a.Engine.Applications.RegisterApplication(t.Context(), c.call, c.spec) })
		if fault.Of(err) != c.want || c.says != "" && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		if len(records) != 1 || records[0].Result != audit.Denied || a.Store.Writes.Load() != before {
			t.Errorf("%s: got %d audit records, want one denial and no writes", name, len(records))
		}
	}
}

// Each user can register a burst of ten times, then once every six seconds.
func TestRegisterIsBounded(t *testing.T) {
	a := testbed.NewAppFixture(t)
	a.FreezeClock()
	register := func(c *usecase.Call) error {
		_, err := a.Engine.Applications.RegisterApplication(t.Context(), c, applications.RegisterSpec{Name: "service"})
		return err
	}
	for i := range 10 {
		if err := register(testbed.CallOf(a.Developer)); err != nil {
			t.Fatalf("%d: %v", i, err)
		}
	}
	if err := register(testbed.CallOf(a.Developer)); !errors.Is(err, fault.RateLimited) {
		t.Errorf("the eleventh time: %v", err)
	}
	if err := register(testbed.CallOf(a.Other)); err != nil {
		t.Errorf("another user: %v", err)
	}
	a.Advance(7 * time.Second)
	if err := register(testbed.CallOf(a.Developer)); err != nil {
		t.Errorf("seven seconds later: %v", err)
	}
}

// Replicas that register concurrently get the same application.
func TestConcurrentRegistration(t *testing.T) {
	t.Parallel()
	a := testbed.NewAppFixture(t)
	const copies = 5
	var arrived sync.WaitGroup
	arrived.Add(copies)
	a.Store.OnPropose = func(c command.Command) error {
		arrived.Done()
		arrived.Wait() // all replicas propose before any commits
		return nil
	}
	ids, isNew := make([]string, copies), make([]bool, copies)
	var all sync.WaitGroup
	for i := range copies {
		all.Go(func() {
			out, err := a.Engine.Applications.RegisterApplication(t.Context(), testbed.CallOf(a.Developer), applications.RegisterSpec{Name: "service"})
			if err != nil {
				t.Error(err)
				return
			}
			ids[i], isNew[i] = out.Application.ID, out.New
		})
	}
	all.Wait()
	a.Store.OnPropose = nil
	slices.Sort(ids)
	if len(slices.Compact(ids)) != 1 {
		t.Errorf("concurrent registrations: got IDs %v, want the same ID for all", ids)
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
	c := testbed.NewClusterFixture(t)
	owner := c.UserNamed("owner", entity.Owner)
	register := func() []string {
		t.Helper()
		_, err := c.Engine.Applications.RegisterApplication(t.Context(), owner, applications.RegisterSpec{Name: "service", Contexts: []string{"user-pii"}})
		if err != nil {
			t.Fatal(err)
		}
		return c.Engine.Applications.APIAddresses()
	}
	listens := func(n int, address string) {
		c.Propose(command.UpdateMember{ID: testbed.Member(n), Address: c.Store.View().Member(testbed.Member(n)).Address, API: address, CommandVersion: command.LatestVersion()})
	}
	listens(1, "node-1.example.com:8443")
	if got := register(); got != nil {
		t.Errorf("of a single node: %v", got)
	}
	c.AddMember(2)
	c.AddMember(3)
	listens(2, "0.0.0.0:8443")
	if got := register(); !slices.Equal(got, []string{"node-1.example.com:8443", "192.0.2.2:8443"}) {
		t.Errorf("got addresses %v, want node-1.example.com:8443 and 192.0.2.2:8443", got)
	}
	want := []string{"https://keys:8443", "https://node-1.example.com:8443", "https://192.0.2.2:8443"}
	if got := c.Engine.Applications.ServerURLs(want[0]); !slices.Equal(got, want) {
		t.Errorf("with a service name: %v", got)
	}
}
