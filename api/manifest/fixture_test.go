package manifest

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestMain(m *testing.M) { enginetest.Main(m) }

const discoverableIssuer = "https://discovery.example.org"

// tenant is an empty tenant with two owners and an administrator, behind the real API and engine.
type tenant struct {
	*enginetest.Node

	t                    *testing.T
	owner, second, admin *client.Client
}

func newTenant(t *testing.T) *tenant {
	t.Helper()
	return newTenantOn(t, enginetest.New(t))
}

func newTenantOn(t *testing.T, node *enginetest.Node) *tenant {
	t.Helper()
	n := &tenant{Node: node, t: t}
	verifier, err := auth.NewVerifier(auth.VerifierConfig{
		Directory: n.Engine.Authn, Now: n.Clock.Now,
		Workloads: &auth.WorkloadConfig{
			Directory: n.Engine.Authn, Log: slog.New(slog.DiscardHandler), Discovery: map[string]auth.FetchKeys{
				discoverableIssuer: func(context.Context) ([]byte, error) { return nil, io.ErrUnexpectedEOF },
			},
		},
	})
	n.Check(err)
	tokens, err := auth.NewIssuer(n.Engine.Authn, n.Clock.Now)
	n.Check(err)
	handler, err := server.New(server.Config{
		Engine: n.Engine, Auth: verifier, Tokens: tokens, Now: n.Clock.Now, Log: slog.New(slog.DiscardHandler),
		State: func() wire.State { return wire.State{State: wire.StateOperational} }, Ready: func() error { return nil },
		TLS: &tls.Config{MinVersion: tls.VersionTLS13},
	})
	n.Check(err)
	server := httptest.NewTLSServer(handler.Handler())
	t.Cleanup(server.Close)
	login := func(name string, role entity.Role) *client.Client {
		n.AddUser(entity.User{ID: "user_" + name, Name: name, Roles: []entity.Role{role}})
		c, err := client.New(client.Config{
			Server: server.URL, Roots: server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs,
			Token: client.StaticToken(enginetest.SessionToken("user_" + name)), Retry: client.Retry{Attempts: 1},
		})
		n.Check(err)
		return c
	}
	n.owner, n.second = login("olga", entity.Owner), login("otto", entity.Owner)
	n.admin = login("ada", entity.Admin)
	return n
}

// newFullTenant returns a tenant to which testdata/full.yaml has been applied.
func newFullTenant(t *testing.T) *tenant {
	t.Helper()
	n := newTenant(t)
	n.apply(testdata(t, "full.yaml"))
	return n
}

// requirePasskeys stores the setting directly, because the API accepts it only from a session with a passkey.
func (n *tenant) requirePasskeys(roles ...entity.Role) {
	n.Apply(command.ChangeSettings{
		Tenant: enginetest.TenantID, Settings: entity.Settings{PasskeyRoles: roles, Revision: 1},
	})
}

func testdata(tb testing.TB, name string) string {
	tb.Helper()
	data, err := os.ReadFile("testdata/" + name)
	if err != nil {
		tb.Fatal(err)
	}
	return string(data)
}

func (n *tenant) tryPlan(c *client.Client, text string) (*Plan, error) {
	f, err := Parse(Source{Data: []byte(text)})
	if err != nil {
		return nil, err
	}
	return NewPlan(n.t.Context(), c, f, "")
}

func (n *tenant) plan(text string) *Plan {
	n.t.Helper()
	plan, err := n.tryPlan(n.owner, text)
	n.Check(err)
	return plan
}

// apply applies a manifest, and checks that a second run would send no request.
func (n *tenant) apply(text string) *Plan {
	n.t.Helper()
	plan := n.plan(text)
	n.Check(plan.CheckPermissions(n.t.Context()))
	_, err := plan.Effects(n.t.Context())
	n.Check(err)
	n.Check(plan.Apply(n.t.Context(), func(*Change) {}))
	if again := n.plan(text); again.Count(Planned) > 0 {
		n.t.Fatalf("a second run plans %s", encode(again))
	}
	return plan
}

func (n *tenant) export() *Manifest {
	n.t.Helper()
	m, _, err := Export(n.t.Context(), n.owner)
	n.Check(err)
	return m
}

// expectChanges compares the titles of a plan's changes. A "!" marks a change that needs confirmation.
func (n *tenant) expectChanges(plan *Plan, want ...string) {
	n.t.Helper()
	var got []string
	for _, c := range plan.Changes {
		got = append(got, c.Title()+map[bool]string{true: "!"}[c.Confirm])
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("changes:\n got %q\nwant %q", got, want)
	}
}
