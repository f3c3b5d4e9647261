package manifest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/service/contexts"
)

func TestOnlyTheDeclaringDocumentCanDefer(t *testing.T) {
	n := newTenant(t)
	n.apply("contexts: [{name: default}]")
	run := func(text string) (*Plan, error) {
		plan, err := n.tryPlan(n.owner, text)
		if err != nil {
			return nil, err
		}
		return plan, plan.Apply(t.Context(), func(*Change) {})
	}
	const issuer = "issuers: [{name: ci, issuer: 'https://ci.example.org', audience: keys, discovery: "
	for _, c := range [][2]string{
		{deferApprovals, "settings: {approvals: [{act: settings.change, approvers: 3}]}"},
		{deferPasskeys, "settings: {passkey_roles: [owner]}"},
		{deferResidentKeys, "settings: {resident_key_limit: 1000}"},
		{deferDerivation, "contexts: [{name: default, derivation: deterministic}]"},
		{deferIssuers, issuer + "false}]"},
		{deferIssuers, issuer + "true}]"},
	} {
		waiver, text := "deferrable: ["+c[0]+"]\n", c[1]
		for _, strict := range []string{text, waiver + "---\n" + text} {
			if _, err := run(strict); err == nil {
				t.Errorf("%q succeeded", strict)
			}
		}
		if plan, err := run(waiver + text); err != nil || plan.Count(Manual) != 1 {
			t.Errorf("%q: got %v, %s, want 1 manual change", waiver+text, err, encode(plan))
		}
		f, err := Parse(Source{Data: []byte(text)})
		n.Check(err)
		if got := strings.Join(f.neededDeferrals(), " "); got != c[0] {
			t.Errorf("an export of %q defers %q", text, got)
		}
	}
	if _, err := run("deferrable: [policies]"); err == nil {
		t.Error("an unknown name was accepted")
	}
}

func TestSettingsThatNobodyCanApproveAreNotDeferred(t *testing.T) {
	n := newTenant(t)
	const text = "deferrable: [approvals]\nsettings:\n  approvals: [{act: settings.change, approvers: 1}]\n"
	n.apply(text)
	for _, id := range []string{"user_otto", "user_ada"} {
		n.Apply(command.SetUserDeparted{Tenant: enginetest.TenantID, User: id, Departed: true, At: enginetest.Start})
	}
	if _, err := n.tryPlan(n.owner, text+"  destroy_wait_days: 30"); !strings.Contains(fmt.Sprint(err), "the tenant has 1") {
		t.Errorf("got %v, want an error saying that the tenant has 1 approver", err)
	}
}

func TestExportAppliesOverBuiltInContexts(t *testing.T) {
	source, target := newTenant(t), newTenant(t)
	for _, spec := range contexts.DefaultContexts() {
		_, err := target.Engine.Contexts.CreateContext(t.Context(), target.Engine.Admission.ApplianceCall("test", enginetest.TenantID), spec)
		target.Check(err)
		if spec.Name == "user-pii" || spec.Name == "general" { // as earlier releases created them: hybrid and AES-128
			_, err = source.Engine.Contexts.CreateContext(t.Context(), source.Engine.Admission.ApplianceCall("test", enginetest.TenantID),
				contexts.ContextSpec{Name: spec.Name, Layers: spec.Layers})
			source.Check(err)
		}
	}
	if plan := target.apply(string(source.export().YAML())); plan.Count(Done) != 2 || plan.Count(Manual) > 0 {
		t.Errorf("without default: %s", encode(plan))
	}
	source.apply("contexts: [{name: default, derivation: deterministic, format: 3, algorithm: ChaCha20-Poly1305}]")
	if plan := target.apply(string(source.export().YAML())); plan.Count(Done) != 1 || plan.Count(Manual) != 1 {
		t.Errorf("with another default: %s", encode(plan))
	}
}

// Release 1.5.0 created the hybrid built-in contexts with another algorithm, which its exports name.
func TestBuiltInContextChangesItsAlgorithmOnlyIfNamed(t *testing.T) {
	upgraded, fresh := newTenant(t), newTenant(t)
	for _, spec := range contexts.DefaultContexts() {
		if spec.Name != "health-records" {
			continue
		}
		_, err := fresh.Engine.Contexts.CreateContext(t.Context(), fresh.Engine.Admission.ApplianceCall("test", enginetest.TenantID), spec)
		fresh.Check(err)

		spec.Algorithm = "X25519MLKEM768+AES-256-GCM"
		_, err = upgraded.Engine.Contexts.CreateContext(t.Context(), upgraded.Engine.Admission.ApplianceCall("test", enginetest.TenantID), spec)
		upgraded.Check(err)
	}

	named := string(upgraded.export().YAML())
	omitted := strings.Replace(named, `algorithm: "X25519MLKEM768+AES-256-GCM"`, "", 1)
	if omitted == named {
		t.Fatalf("the export does not name the former algorithm:\n%s", named)
	}
	if changes := slices.Concat(upgraded.apply(named).Changes, upgraded.apply(omitted).Changes, fresh.apply(omitted).Changes); len(changes) > 0 {
		t.Errorf("got %s, want no changes", encode(changes))
	}

	plan := fresh.apply(named)
	if plan.Count(Done) != 1 || !strings.Contains(encode(plan), "the approved alternative is P256MLKEM768") {
		t.Errorf("got %s, want one change with a warning", encode(plan))
	}
}
