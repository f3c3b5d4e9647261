package manifest

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func TestIssuersOfOneAudience(t *testing.T) {
	const one, two = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo", "PUAXw-hDiVqStwqnTRt-vJyYLM8uxJaMwM1V8Sr0Zgw"
	issuer := func(name string, keys ...string) string {
		return fmt.Sprintf("\n- {name: %s, issuer: k8s, audience: keys, jwks: {keys: [{kty: OKP, crv: Ed25519, x: %s}]}}",
			name, strings.Join(keys, "}, {kty: OKP, crv: Ed25519, x: "))
	}
	n := newTenant(t)
	n.apply("issuers:" + issuer("production", one, two))
	for _, issuers := range []string{
		issuer("staging", two), issuer("staging", two) + issuer("production", one),
		"\n- {name: staging, issuer: k8s, audience: keys, discovery: true}",
	} {
		if _, err := n.tryPlan(n.owner, "issuers:"+issuers); err == nil || !strings.Contains(err.Error(), "own static keys") {
			t.Errorf("%s: got %v, want an error about shared keys", issuers, err)
		}
	}
	n.expectChanges(n.apply("issuers:"+issuer("production", one)+issuer("staging", two)),
		"update issuer production", "create issuer staging")
}

func TestOpenBindingIsRejectedBeforeAnyChange(t *testing.T) {
	const issuer = "issuers: [{name: ci, issuer: 'https://gitlab.com', audience: keys, jwks: {keys: [{kty: OKP, " +
		"crv: Ed25519, x: 11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo}]}}]\n"
	const app = "applications: [{name: deploy, bindings: [{issuer: ci, subject: 'project_path:%s'}]}]\n"
	n := newTenant(t)
	expectRejection := func(text string) {
		t.Helper()
		if _, err := n.tryPlan(n.owner, text); err == nil || !strings.Contains(err.Error(), "any account") {
			t.Errorf("got %v, want an error about the subject", err)
		}
	}

	expectRejection(fmt.Sprintf(app, "*") + issuer)
	n.apply(fmt.Sprintf(app, "acme/*") + issuer)
	expectRejection(fmt.Sprintf(app, "*"))
}

func TestReplacedBindingKeepsItsRole(t *testing.T) {
	n := newTenant(t)
	const apps = "applications: [{name: deploy, bindings: [{issuer: ci, subject: main%s}]}, " +
		"{name: read, bindings: [{issuer: ci, subject: main%s}]}]\n"
	n.apply(fmt.Sprintf(apps, ", role_required: true", "") +
		"issuers: [{name: ci, issuer: '" + discoverableIssuer + "', audience: keys, discovery: true}]")
	n.expectChanges(n.plan(fmt.Sprintf(apps, "", "")))
	n.apply(fmt.Sprintf(apps, ", ttl_seconds: 60", ", ttl_seconds: 60"))
	for _, app := range n.export().Applications {
		if b := app.Bindings; len(b) != 1 || b[0].TTLSeconds != 60 || b[0].RoleRequired != (app.Name == "deploy") {
			t.Errorf("%s has the bindings %+v, want a TTL of 60, and a role only for deploy", app.Name, b)
		}
	}
}

func TestRejectedReplacementKeepsTheBindings(t *testing.T) {
	n := newTenant(t)
	const app = "applications: [{name: deploy, bindings: [{issuer: ci, subject: a%[1]s}, {issuer: ci, subject: b%[1]s}]}]\n"
	n.apply(fmt.Sprintf(app, "") + "issuers: [{name: ci, issuer: '" + discoverableIssuer + "', audience: keys, discovery: true}]")
	plan := n.plan(fmt.Sprintf(app, ", ttl_seconds: 60"))
	var writes atomic.Int32
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	n.State.OnPropose(func(context.Context) error {
		if writes.Add(1) == 3 { // the first two delete the old bindings
			interrupt()
			return fault.NeedsVersion("test", "a lifetime requires", 9)
		}
		return nil
	})
	if err := plan.Apply(ctx, func(*Change) {}); strings.Count(fmt.Sprint(err), "was created again") != 2 {
		t.Errorf("got %v, want an error that reports both bindings", err)
	}
	if b := n.export().Applications[0].Bindings; len(b) != 2 || b[0].TTLSeconds+b[1].TTLSeconds != 0 {
		t.Errorf("got the bindings %+v, want the old ones", b)
	}
}

func TestStoredOpenBindingStillApplies(t *testing.T) {
	const issuer = "issuers: [{name: ci, issuer: 'https://gitlab.com', audience: keys, jwks: {keys: [{kty: OKP, " +
		"crv: Ed25519, x: 11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo}]}}]\n"
	const app = "applications: [{name: deploy, bindings: [{issuer: ci, subject: 'project_path:%s'}]}]\n"
	n := newTenant(t)
	n.apply(fmt.Sprintf(app, "acme/*") + issuer)

	stored := n.State.View().Tenant(enginetest.TenantID)
	application := stored.Applications()[0].ID
	n.Apply(command.CreateBinding{Binding: entity.WorkloadBinding{
		ID: "binding_00000000000000b1", Tenant: enginetest.TenantID, Application: application,
		Issuer: stored.IssuerNamed("ci").ID, Subject: "project_path:*", CreatedAt: 1,
	}})

	unchanged := fmt.Sprintf(app, "acme/*'}, {issuer: ci, subject: 'project_path:*") + issuer
	n.expectChanges(n.apply(unchanged))
}
