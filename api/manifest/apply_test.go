package manifest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/tools/dev/testenv"
)

func TestExportReturnsTheAppliedFile(t *testing.T) {
	n, text := newFullTenant(t), testdata(t, "full.yaml")
	m := n.export()
	withoutClientKeys := text[:strings.Index(text, "    client_keys:")] + text[strings.Index(text, "settings:"):]
	if got := string(m.YAML()); got != strings.ReplaceAll(withoutClientKeys, "    status: active\n", "") {
		t.Errorf("export differs from testdata/full.yaml:\n%s", got)
	}
	windows := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
		windows = binary.LittleEndian.AppendUint16(windows, unit)
	}
	for _, same := range []string{encode(m), string(windows), "\ufeff" + text} {
		n.expectChanges(n.plan(same))
	}
	apps, err := n.owner.Applications(t.Context())
	n.Check(err)
	for _, app := range apps {
		if app.KeptHere || len(app.PublicKey) > 0 {
			t.Errorf("application %s was given a key", app.ID)
		}
	}
}

func TestEveryErrorIsReportedOnItsLine(t *testing.T) {
	n, text := newFullTenant(t), testdata(t, "invalid.yaml")
	var got, want []string
	for i, line := range strings.Split(text, "\n") {
		_, fields, _ := strings.Cut(line, " # error: ")
		for field := range strings.FieldsSeq(fields) {
			want = append(want, fmt.Sprint(i+1, " ", field))
		}
	}
	_, err := n.tryPlan(n.owner, text)
	problems, _ := errors.AsType[Problems](err)
	for _, p := range problems {
		got = append(got, fmt.Sprint(p.Line, " ", p.Field))
	}
	if !slices.Equal(got, want) || strings.Contains(err.Error(), "c2VjcmV0") {
		t.Errorf("got:\n%v\nwant: %q", err, want)
	}
}

// The server fills in defaults and respells values. Neither may show up as a difference in the next run.
func TestEquivalentValuesConverge(t *testing.T) {
	n := newTenant(t)
	n.apply(`
contexts:
  - name: classified
    layers:
      data_identity: {category: health, sensitivity: critical, examples: []}
      regulatory: {frameworks: []}
    algorithm_policy: {allowed_modes: [GCM, gcm]}
  - {name: plain, algorithm: aes-256-gcm, algorithm_policy: {allowed_ciphers: [aes]}}
keys: [{name: k, context: plain, algorithm: ed25519}]
policies: [{name: p, expression: "true", contexts: [plain, classified]}]
issuers:
  - name: ci
    issuer: https://ci.example.org
    audience: keys
    jwks: |
      {"keys": [{"use": "sig", "kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}
applications:
  - name: "cafe\u0301"
    grants: [{context: plain, encrypt: true}, {context: classified, decrypt: true}]
    bindings: [{issuer: ci, subject: job, claims: [{claim: ref, value: main}, {claim: a/b, value: "1"}]}]
    client_keys:
      - public_key: |
          -----BEGIN PUBLIC KEY-----
          MCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=
          -----END PUBLIC KEY-----
`)
	if c := n.export().Contexts[0]; c.RotationDays == 0 {
		t.Error("the classification did not determine the rotation interval")
	}
}

func TestOmittedFieldsAndObjectsAreKept(t *testing.T) {
	n := newFullTenant(t)
	want := n.export()
	want.Contexts[0].Description, want.Contexts[1].Description = "", "old"
	want.Policies[0].Message, want.Applications[1].Team = "hello", "qa"
	n.expectChanges(n.apply(`
contexts: [{name: Orders.v2, description: ""}, {name: archive, description: old}]
keys: [{name: invoices}]
policies: [{name: dormant, message: hello}]
issuers: [{name: k8s}]
applications: [{name: shop, environment: staging, team: qa, client_keys: []}]
`), "update context Orders.v2", "update context archive", "update policy dormant", "update application shop/staging")
	if got := n.export(); encode(got) != encode(want) {
		t.Errorf("export:\n%s", got.YAML())
	}
	for _, c := range n.plan(testdata(t, "full.yaml")).Changes {
		if c.Fields[0].Field == "client_keys" {
			t.Error("an undeclared client key was removed")
		}
	}
}

const reorganization = `
settings: {subject_rate: {per_second: 900, burst: 900}, decrypt_budget: {bytes: 0, records: 5, seconds: 3600}}
applications:
  - name: shop
    environment: staging
    status: active
    bindings: [{issuer: k8s, subject: "system:serviceaccount:shop:api"}]
  - name: shop
    environment: production
    grants: [{context: Orders.v2, encrypt: true}, {context: new, decrypt: true}]
    bindings: []
policies:
  - {name: web-only, enabled: false}
  - {name: guard, expression: "identity.team == 'web'", contexts: [new]}
keys: [{name: lookup, status: disabled}, {name: signer, context: new, algorithm: Ed25519}]
contexts: [{name: archive, status: active}, {name: new}]
`

// newUnguardedTenant is like newFullTenant, but without approval rules.
func newUnguardedTenant(t *testing.T) *tenant {
	t.Helper()
	n, text := newTenant(t), testdata(t, "full.yaml")
	n.apply(text[:strings.Index(text, "  approvals:")])
	return n
}

func TestRestrictionsPrecedeGrants(t *testing.T) {
	n := newUnguardedTenant(t)
	n.expectChanges(n.apply(reorganization),
		"disable key lookup!", "update application shop/staging!",
		"update application shop/staging!", "update application shop/production!",
		"update application shop/production!", "update settings!", "create context new", "create policy guard",
		"update policy web-only", "create key signer", "update application shop/production",
		"update application shop/staging", "enable context archive", "enable application shop/staging",
		"update settings!")
	want := []wire.Grant{{Context: "Orders.v2", Encrypt: true, NamedKeys: "none"}, {Context: "new", Decrypt: true}}
	if app := n.export().Applications[0]; encode(app.Grants) != encode(want) || len(app.Bindings) > 0 {
		t.Errorf("the application is %s", encode(app))
	}
}

func TestPatternGrantsAreNarrowedFirst(t *testing.T) {
	n := newFullTenant(t)
	plan := n.apply(`
applications:
  - name: shop
    environment: production
    prefix_grants: [{pattern: "shop-*", decrypt: true, budget: {}}, {pattern: "blog-*", manage: true}]
    secret_grants: []
`)
	n.expectChanges(plan, "update application shop/production!", "update application shop/production")
	if first := strings.Join(plan.Changes[0].Diff(), "\n"); strings.Contains(first, "blog") || !strings.Contains(first, "- secret_grants") {
		t.Errorf("the first change is:\n%s", first)
	}
	if app := n.export().Applications[0]; len(app.Grants) != 2 || len(app.PrefixGrants) != 2 || len(app.SecretGrants) != 0 {
		t.Errorf("the application is %s", encode(app))
	}
}

func TestSigningGrants(t *testing.T) {
	n := newFullTenant(t)
	const shop = "applications: [{name: shop, environment: production, signing_grants: "
	n.expectChanges(n.apply(shop+"[{context: Orders.v2, max_keys: 0}]}]"), "update application shop/production")
	n.expectChanges(n.apply(shop+"[{context: archive, max_keys: 9}]}]"),
		"update application shop/production!", "update application shop/production")
	if got := encode(n.export().Applications[0].SigningGrants); got != `[{"context":"archive","max_keys":9}]` {
		t.Errorf("the signing grants are %s", got)
	}
	for _, invalid := range []string{"[{context: unknown}]", "[{context: archive}, {context: archive}]"} {
		if _, err := n.tryPlan(n.owner, shop+invalid+"}]"); err == nil || !strings.Contains(err.Error(), "signing_grants[") {
			t.Errorf("%s: got %v", invalid, err)
		}
	}
}

// Each run fails after one successful write, so the test resumes from every intermediate state.
func TestFailedRunCanBeRepeated(t *testing.T) {
	testenv.Slow(t)
	n := newTenant(t)
	full := testdata(t, "full.yaml")
	for _, text := range []string{full[:strings.Index(full, "  approvals:")], reorganization} {
		for left := len(n.plan(text).Changes); left > 0; left-- {
			n.Clock.Advance(time.Second) // reading the settings has a fixed rate limit
			plan, writes := n.plan(text), 0
			n.State.OnPropose(func(context.Context) error {
				if writes++; writes > 1 {
					return fault.New(fault.Conflict, "test", "injected failure")
				}
				return nil
			})
			err := plan.Apply(t.Context(), func(*Change) {})
			if (err == nil) != (left == 1) || plan.Count(Done) != 1 || plan.Count(Planned) != max(left-2, 0) {
				t.Fatalf("with %d changes left: %v, %s", left, err, encode(plan))
			}
		}
		n.expectChanges(n.plan(text))
	}
}

func TestApprovalIsRequestedOnce(t *testing.T) {
	n := newFullTenant(t)
	const text = "settings: {destroy_wait_days: 30}"
	first := n.apply(text).Changes[0]
	second := n.apply(text)
	requests, err := n.owner.Approvals(t.Context())
	n.Check(err)
	if first.Status != Pending || second.Changes[0].Approval != first.Approval || second.NeedsConfirmation() ||
		len(requests) != 1 || n.export().Settings.DestroyWaitDays != 14 {
		t.Fatalf("%s, then %s, with %d requests", encode(first), encode(second), len(requests))
	}
	if other := n.plan("settings: {destroy_wait_days: 31}"); other.Count(Planned) != 1 {
		t.Errorf("different settings were taken for the pending ones: %s", encode(other))
	}
	_, err = n.second.Decide(t.Context(), first.Approval, true, "")
	n.Check(err)
	n.expectChanges(n.plan(text))
}

func TestPermissionsAreCheckedFirst(t *testing.T) {
	n := newTenant(t)
	plan, err := n.tryPlan(n.admin, "contexts: [{name: a}]\nsettings: {destroy_wait_days: 30}")
	n.Check(err)
	if err := plan.CheckPermissions(t.Context()); !errors.Is(err, ErrDenied) {
		t.Errorf("an administrator may change the settings: %v", err)
	}
}

func TestExternalKeysAreNeverGenerated(t *testing.T) {
	n := newTenant(t)
	plan := n.apply(`
contexts: [{name: a}]
keys:
  - {name: old, context: a, algorithm: Ed25519, origin: imported, status: disabled, rotation_days: 9}
  - {name: ca, context: a, algorithm: ECDSA-P256, protection: hsm, origin: adopted}
`)
	if plan.Count(Manual) != 2 || plan.Count(Done) != 1 || len(n.export().Keys) != 0 {
		t.Errorf("the plan is %s", encode(plan))
	}
	for want, versions := range map[string][]wire.KeyVersion{
		generated: {{Imported: true}, {}}, imported: {{}, {Imported: true}},
		adopted: {{Imported: true, Adopted: &wire.AdoptedKey{}}},
	} {
		if got := keyOf(wire.Key{Versions: versions}).Origin; got != want {
			t.Errorf("origin %s, want %s", got, want)
		}
	}
}

func TestApplicationsWithTheSameName(t *testing.T) {
	n := newTenant(t)
	const text = "applications: [{name: shop, team: web}]"
	_, err := n.second.CreateApplication(t.Context(), wire.CreateApplicationRequest{Name: "shop", Environment: "prod"})
	n.Check(err)
	n.expectChanges(n.apply(text), "update application shop/prod")
	other := n.plan("applications: [{name: shop, environment: Prod}]")
	if n.expectChanges(other, "create application shop/Prod"); len(other.Changes[0].Notes) != 2 {
		t.Errorf("no note about the existing application: %s", encode(other))
	}
	_, err = n.admin.CreateApplication(t.Context(), wire.CreateApplicationRequest{Name: "shop", Environment: "prod"})
	n.Check(err)
	_, err = n.tryPlan(n.owner, "applications: [{name: shop, environment: prod}]")
	if problems, _ := errors.AsType[Problems](err); len(problems) != 1 {
		t.Errorf("an ambiguous application gave %v", err)
	}
	if m, warnings, err := Export(t.Context(), n.owner); err != nil || len(m.Applications) != 0 || len(warnings) != 2 {
		t.Errorf("export gave %v, %q", err, warnings)
	}
}

func TestEveryPageIsRead(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	const count = 501 // one more than a page
	n := newTenant(t)
	for i := range count {
		_, err := n.Engine.Contexts.CreateContext(t.Context(), n.Call(), contexts.ContextSpec{Name: fmt.Sprint("c", i)})
		n.Check(err)
	}
	if got := len(n.export().Contexts); got != count {
		t.Errorf("exported %d contexts", got)
	}
}

func TestEveryRevocationHasAPreview(t *testing.T) {
	n := newTenant(t)
	n.apply(`
contexts: [{name: orders}]
keys: [{name: invoices, context: orders, algorithm: Ed25519, purpose: sign}]
secret_stores: [{name: shop}]
issuers: [{name: ci, issuer: '` + discoverableIssuer + `', audience: keys, discovery: true}]
applications:
  - name: shop
    grants: [{context: orders, encrypt: true}]
    prefix_grants: [{pattern: "shop-*", decrypt: true}]
    secret_grants: [{store: shop, path: "db/*", read: true}]
    signing_grants: [{context: orders}]
    bindings: [{issuer: ci, subject: job}]
`)

	for _, text := range []string{
		"applications: [{name: shop, grants: []}]",
		"applications: [{name: shop, prefix_grants: []}]",
		"applications: [{name: shop, secret_grants: []}]",
		"applications: [{name: shop, signing_grants: []}]",
		"applications: [{name: shop, bindings: []}]",
		"applications: [{name: shop, status: disabled}]",
		"contexts: [{name: orders, status: disabled}]",
		"keys: [{name: invoices, status: disabled}]",
		"settings: {destroy_wait_days: 45}",
	} {
		if effects, err := n.plan(text).Effects(t.Context()); err != nil || len(effects) == 0 {
			t.Errorf("%s: got %q, %v, want its effects", text, effects, err)
		}
	}
}
