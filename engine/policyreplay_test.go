package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/auditquery"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// searchOwnLog has the engine search its own audit log.
func searchOwnLog(c *engine.Config) {
	c.Trails = func(ctx context.Context, q *audit.Query, _ string, from map[string]uint64) []auditquery.NodeResult {
		own := *q
		own.Before = from["node_1"]
		found, err := c.Audit.(*spyAuditLog).Search(ctx, own)
		if err != nil {
			return []auditquery.NodeResult{{Node: "node_1", Problem: err.Error()}}
		}
		return []auditquery.NodeResult{{Node: "node_1", SearchResult: found}}
	}
}

// newFixtureWithHistory returns a fixture whose audit log has one application call of each kind.
func newFixtureWithHistory(t *testing.T) *fixture {
	t.Helper()
	w := newFixture(t, searchOwnLog)
	ctx := t.Context()
	frame := w.mustEncrypt("user-pii", "secret", "").Ciphertext
	if _, err := w.engine.Decrypt(ctx, w.call(), &engine.DecryptRequest{Context: "user-pii", Ciphertext: frame}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.Rewrap(ctx, w.call(), &engine.RewrapRequest{Context: "user-pii", Ciphertext: frame}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.DecryptBatch(ctx, w.call(), &engine.BatchRequest{Context: "user-pii", Items: []engine.BatchItem{{Data: frame}, {Data: []byte("none")}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.EncryptBatch(ctx, w.call(), &engine.BatchRequest{Context: "payment-data", Items: []engine.BatchItem{{Data: make([]byte, 5)}, {Data: make([]byte, 50)}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.DataKey(ctx, w.call(), &engine.DataKeyRequest{Context: "user-pii"}, true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.MessageKey(ctx, w.call(), &engine.MessageKeyRequest{Context: "user-pii"}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.engine.Encrypt(ctx, w.call(), &engine.EncryptRequest{Context: "closed"}); err == nil { // denied calls are not replayed
		t.Fatal("an application encrypts where it may not")
	}
	return w
}

func TestReplayPolicy(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	auditor := w.userNamed("ann", entity.Auditor)
	const calls = 7
	for _, c := range []struct {
		name                 string
		in                   engine.PolicyReplay
		judged, unjudged     int
		unmet, lacking, says string
	}{
		{"met by all", engine.PolicyReplay{Expression: "algorithm.approved"}, calls, 0, "", "", ""},
		{"no encryption", engine.PolicyReplay{Expression: "operation_class != 'protect'"}, calls, 0,
			"crypto.datakey user-pii 1, crypto.encrypt user-pii 1, crypto.encrypt-batch payment-data 1, crypto.message-key user-pii 1, crypto.rewrap user-pii 1", "", ""},
		{"some contexts", engine.PolicyReplay{Expression: "false", Contexts: []string{"payment-data"}}, 1, 0, "crypto.encrypt-batch payment-data 1", "", ""},
		{"some operations", engine.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}}, 2, 0,
			"crypto.decrypt user-pii 1, crypto.decrypt-batch user-pii 1", "", ""},
		{"a size, of which a message key has none", engine.PolicyReplay{Expression: "data.size < 1000"}, calls - 2, 2, "crypto.message-key user-pii 1", "data.size 2", ""},
		{"the size of one item", engine.PolicyReplay{Expression: "data.size != 50", Contexts: []string{"payment-data"}}, 1, 0, "crypto.encrypt-batch payment-data 1", "", ""},
		{"no answer", engine.PolicyReplay{Expression: "1 / (algorithm.key_bits - algorithm.key_bits) > 0", Operations: []string{"crypto.decrypt"}}, 2, 0,
			"crypto.decrypt user-pii 1, crypto.decrypt-batch user-pii 1", "", "division by zero"},
		{"before it all", engine.PolicyReplay{Expression: "false", To: w.now().Add(-time.Hour)}, 0, 0, "", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := w.engine.ReplayPolicy(t.Context(), auditor, &c.in)
			if err != nil {
				t.Fatal(err)
			}
			var unmet, lacking []string
			for _, u := range out.Unmet {
				unmet = append(unmet, fmt.Sprint(u.Action, " ", u.Context, " ", u.Calls))
				if u.Subject != w.app.ID || u.Name != w.app.Name || u.First.IsZero() || u.Last.Before(u.First) || !strings.Contains(u.Error, c.says) || (u.Error == "") != (c.says == "") {
					t.Errorf("%+v", u)
				}
			}
			slices.Sort(unmet)
			for _, l := range out.Lacking {
				lacking = append(lacking, fmt.Sprint(l.Input, " ", l.Calls))
			}
			if out.Judged != c.judged || out.Unjudged != c.unjudged || strings.Join(unmet, ", ") != c.unmet || strings.Join(lacking, ", ") != c.lacking || out.Next != "" {
				t.Errorf("%d judged, %d not, for lack of %v; not met by %v", out.Judged, out.Unjudged, lacking, unmet)
			}
		})
	}
	if r := w.audit.last.Load(); r.Action != "policy.replay" || r.Resource != "false" {
		t.Errorf("the record says %s of %q", r.Action, r.Resource)
	}
}

// TestReplayMatchesEnforcement replays rules against the logged key operations, then saves the rules, repeats the
// operations, and compares the results.
func TestReplayMatchesEnforcement(t *testing.T) {
	t.Parallel()
	w := newFixture(t, searchOwnLog)
	auditor := w.userNamed("ann", entity.Auditor)
	uses := w.keyUses()
	// refused runs all operations and counts the denials by action.
	refused := func() map[string]int {
		counts := map[string]int{}
		for _, u := range uses {
			_, err := u.run()
			if action := w.audit.last.Load().Action; errors.Is(err, fault.Forbidden) {
				counts[action]++
			} else if err != nil {
				t.Fatalf("%s: %v", u.name, err)
			}
		}
		return counts
	}
	from := w.now()
	if none := refused(); len(none) > 0 {
		t.Fatalf("refused without a policy: %v", none)
	}
	to := w.now()
	for _, rule := range []string{
		"false", failingRule, "operation_class == 'protect'", "operation in ['encrypt', 'sign', 'rewrap']", "identity.name == 'demo' && context.name == 'user-pii'",
		"algorithm.name == 'AES-256-GCM'", "algorithm.cipher != 'AES' || operation_class == 'process'", "data.size > 20", "data.size <= 1 || operation_class == 'process'",
		"now < timestamp('2000-01-01T00:00:00Z')", "now > timestamp('2000-01-01T00:00:00Z')", "algorithm.security_bits >= 128",
	} {
		out, err := w.engine.ReplayPolicy(t.Context(), auditor, &engine.PolicyReplay{Expression: rule, From: from, To: to})
		if err != nil {
			t.Fatal(err)
		}
		if out.Judged+out.Unjudged != len(uses) || out.Already > 0 || out.Next != "" {
			t.Errorf("%s: of %d calls %+v", rule, len(uses), out)
		}
		w.putPolicy(engine.PolicySpec{Expression: rule})
		unknown, live := out.Unjudged, refused()
		w.deletePolicy("p")
		for _, u := range out.Unmet {
			if live[u.Action] -= u.Calls; live[u.Action] < 0 {
				t.Errorf("%s refuses %d calls of %s less than its trial", rule, -live[u.Action], u.Action)
			}
		}
		for _, more := range live {
			unknown -= more
		}
		if unknown < 0 {
			t.Errorf("%s refuses more than its trial, which could not judge %d: %v", rule, out.Unjudged, live)
		}
	}
}

// Calls that saved policies already deny are not reported as new denials, except for the policy being replaced.
func TestReplayBesideSavedPolicies(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	auditor := w.userNamed("ann", entity.Auditor)
	w.putPolicy(engine.PolicySpec{Name: "no-decrypt", Expression: "operation != 'decrypt'"})
	w.putPolicy(engine.PolicySpec{Name: "small", Expression: "data.size < 50", Contexts: []string{"payment-data"}})
	w.putPolicy(engine.PolicySpec{Name: "warns", Expression: "false", Enforcement: entity.EnforceWarn})
	w.putPolicy(engine.PolicySpec{Name: "off", Expression: "false", Disabled: true})
	for _, c := range []struct {
		in             engine.PolicyReplay
		unmet, already int
	}{
		{engine.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}}, 0, 2},
		{engine.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}, Name: "no-decrypt"}, 2, 0},
		{engine.PolicyReplay{Expression: "true", Operations: []string{"crypto.decrypt"}}, 0, 0},
		{engine.PolicyReplay{Expression: "data.size != 50", Contexts: []string{"payment-data"}}, 0, 1},
		{engine.PolicyReplay{Expression: "data.size != 5", Contexts: []string{"payment-data"}}, 1, 0}, // not the item that is already denied
	} {
		out, err := w.engine.ReplayPolicy(t.Context(), auditor, &c.in)
		judged := 1
		if c.in.Operations != nil { // a decryption and a batch
			judged = 2
		}
		if err != nil || len(out.Unmet) != c.unmet || out.Already != c.already || out.Judged != judged {
			t.Errorf("%+v: %+v, %v", c.in, out, err)
		}
	}
}

// Replay ignores other tenants' calls in the same audit log.
func TestReplaySeesItsTenantAlone(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	other := w.newTenant("second")
	w.newContext(other, engine.ContextSpec{Name: "user-pii"})
	app := w.newApplication(other, "theirs", "user-pii")
	if _, err := w.engine.Encrypt(t.Context(), callOf(subject(app)), &engine.EncryptRequest{Context: "user-pii"}); err != nil {
		t.Fatal(err)
	}
	for tenant, want := range map[string]string{w.tenant: w.app.ID, other: app.ID} {
		out, err := w.engine.ReplayPolicy(t.Context(), w.userCall(tenant, entity.Auditor), &engine.PolicyReplay{Expression: "false"})
		if err != nil || len(out.Unmet) == 0 || slices.ContainsFunc(out.Unmet, func(u engine.UnmetCalls) bool { return u.Subject != want }) {
			t.Errorf("%s: %+v, %v", tenant, out, err)
		}
	}
}

// Replay evaluates the logs of reachable nodes and reports the unreachable node once.
func TestReplayWithoutANode(t *testing.T) {
	testenv.Sequential(t) // and not parallel: a search that reaches its time limit would add a page
	w := newFixture(t, searchOwnLog, func(c *engine.Config) {
		own := c.Trails
		c.Trails = func(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []auditquery.NodeResult {
			parts := own(ctx, q, only, from)
			if from["node_2"] != 1 { // a node is not queried once its log is exhausted
				parts = append(parts, auditquery.NodeResult{Node: "node_2", Problem: "it does not answer"})
			}
			return parts
		}
	})
	for range auditquery.MaxLimit + 1 {
		w.mustEncrypt("user-pii", "secret", "")
	}
	auditor := w.userNamed("ann", entity.Auditor)
	judged, missing, in := 0, 0, engine.PolicyReplay{Expression: "true"}
	for first := true; first || in.After != ""; first = false {
		out, err := w.engine.ReplayPolicy(t.Context(), auditor, &in)
		if err != nil {
			t.Fatal(err)
		}
		judged, missing, in.After = judged+out.Judged, missing+len(out.Missing), out.Next
	}
	if judged != auditquery.MaxLimit+1 || missing != 1 {
		t.Errorf("%d calls were judged, and nodes were missing %d times", judged, missing)
	}
}

// Calls by a deleted application are replayed even though its team is unknown.
func TestReplayOfDeletedApplication(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	auditor := w.userNamed("ann", entity.Auditor)
	if _, err := w.store.Propose(t.Context(), command.DeleteApplication{Tenant: w.tenant, Application: w.app.ID}); err != nil {
		t.Fatal(err)
	}
	out, err := w.engine.ReplayPolicy(t.Context(), auditor, &engine.PolicyReplay{Expression: "operation == 'decrypt' || identity.team == 'red'"})
	if err != nil || out.Judged != 1 || len(out.Lacking) != 1 || out.Lacking[0].Input != "identity.team" {
		t.Errorf("%+v, %v", out, err)
	}
	out, err = w.engine.ReplayPolicy(t.Context(), auditor, &engine.PolicyReplay{Expression: "identity.id != '" + w.app.ID + "'"})
	if err != nil || out.Unjudged > 0 || len(out.Unmet) == 0 || out.Unmet[0].Name != "" {
		t.Errorf("%+v, %v", out, err)
	}
}

func TestReplayRefuses(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	for _, role := range []entity.Role{entity.Viewer, entity.Developer, entity.Operator, entity.Backup} {
		if _, err := w.engine.ReplayPolicy(t.Context(), w.userNamed("one-"+string(role), role), &engine.PolicyReplay{Expression: "true"}); !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s: %v", role, err)
		}
	}
	auditor := w.userNamed("ann", entity.Auditor)
	for says, in := range map[string]engine.PolicyReplay{
		"expression": {Expression: "data.sise < 5"}, "contexts": {Expression: "true", Contexts: []string{"none"}}, "operations": {Expression: "true", Operations: []string{"tea"}},
		"after": {Expression: "true", After: "x"},
	} {
		_, err := w.engine.ReplayPolicy(t.Context(), auditor, &in)
		wantError(t, err, fault.Malformed, says)
	}
}

// TestReplayPaginates replays more calls than fit in one page of search results.
func TestReplayPaginates(t *testing.T) {
	t.Parallel()
	w := newFixture(t, searchOwnLog)
	const calls = 2*auditquery.MaxLimit + 10
	for range calls {
		w.mustEncrypt("user-pii", "secret", "")
	}
	auditor := w.userNamed("ann", entity.Auditor)
	judged, in := 0, engine.PolicyReplay{Expression: "false"}
	for first := true; first || in.After != ""; first = false { // a loaded host may need several requests
		out, err := w.engine.ReplayPolicy(t.Context(), auditor, &in)
		if err != nil {
			t.Fatal(err)
		}
		if len(out.Unmet) != 1 || out.Unmet[0].Calls != out.Judged || (out.Next == "") != out.Reached.IsZero() {
			t.Fatalf("%+v", out)
		}
		judged, in.After = judged+out.Judged, out.Next
	}
	if judged != calls {
		t.Errorf("%d of %d calls were judged", judged, calls)
	}
}
