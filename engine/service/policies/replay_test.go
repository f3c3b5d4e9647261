package policies_test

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
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/auditquery"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/encryption"
	"cryptoserve/engine/service/policies"
	"cryptoserve/tools/dev/testenv"
)

// newFixtureWithHistory returns a fixture whose audit log has one application call of each kind.
func newFixtureWithHistory(t *testing.T) *testbed.Fixture {
	t.Helper()
	w := testbed.New(t, testbed.SearchOwnLog)
	ctx := t.Context()
	frame := w.MustEncrypt("user-pii", "secret", "").Ciphertext
	if _, err := w.Engine.Encryption.Decrypt(ctx, w.Call(), &encryption.DecryptRequest{Context: "user-pii", Ciphertext: frame}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.Rewrap(ctx, w.Call(), &encryption.RewrapRequest{Context: "user-pii", Ciphertext: frame}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.DecryptBatch(ctx, w.Call(), &encryption.BatchRequest{Context: "user-pii", Items: []encryption.BatchItem{{Data: frame}, {Data: []byte("none")}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.EncryptBatch(ctx, w.Call(), &encryption.BatchRequest{Context: "payment-data", Items: []encryption.BatchItem{{Data: make([]byte, 5)}, {Data: make([]byte, 50)}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.DataKey(ctx, w.Call(), &encryption.DataKeyRequest{Context: "user-pii"}, true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.MessageKey(ctx, w.Call(), &encryption.MessageKeyRequest{Context: "user-pii"}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Engine.Encryption.Encrypt(ctx, w.Call(), &encryption.EncryptRequest{Context: "closed"}); err == nil { // denied calls are not replayed
		t.Fatal("an application encrypts where it may not")
	}
	return w
}

func TestReplayPolicy(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	auditor := w.UserNamed("ann", entity.Auditor)
	const calls = 7
	for _, c := range []struct {
		name                 string
		in                   policies.PolicyReplay
		judged, unjudged     int
		unmet, lacking, says string
	}{
		{"met by all", policies.PolicyReplay{Expression: "algorithm.approved"}, calls, 0, "", "", ""},
		{"no encryption", policies.PolicyReplay{Expression: "operation_class != 'protect'"}, calls, 0,
			"crypto.datakey user-pii 1, crypto.encrypt user-pii 1, crypto.encrypt-batch payment-data 1, crypto.message-key user-pii 1, crypto.rewrap user-pii 1", "", ""},
		{"some contexts", policies.PolicyReplay{Expression: "false", Contexts: []string{"payment-data"}}, 1, 0, "crypto.encrypt-batch payment-data 1", "", ""},
		{"some operations", policies.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}}, 2, 0,
			"crypto.decrypt user-pii 1, crypto.decrypt-batch user-pii 1", "", ""},
		{"a size, of which a message key has none", policies.PolicyReplay{Expression: "data.size < 1000"}, calls - 2, 2, "crypto.message-key user-pii 1", "data.size 2", ""},
		{"the size of one item", policies.PolicyReplay{Expression: "data.size != 50", Contexts: []string{"payment-data"}}, 1, 0, "crypto.encrypt-batch payment-data 1", "", ""},
		{"no answer", policies.PolicyReplay{Expression: "1 / (algorithm.key_bits - algorithm.key_bits) > 0", Operations: []string{"crypto.decrypt"}}, 2, 0,
			"crypto.decrypt user-pii 1, crypto.decrypt-batch user-pii 1", "", "division by zero"},
		{"before it all", policies.PolicyReplay{Expression: "false", To: w.Now().Add(-time.Hour)}, 0, 0, "", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &c.in)
			if err != nil {
				t.Fatal(err)
			}
			var unmet, lacking []string
			for _, u := range out.Unmet {
				unmet = append(unmet, fmt.Sprint(u.Action, " ", u.Context, " ", u.Calls))
				if u.Subject != w.App.ID || u.Name != w.App.Name || u.First.IsZero() || u.Last.Before(u.First) || !strings.Contains(u.Error, c.says) || (u.Error == "") != (c.says == "") {
					t.Errorf("got %+v, want the application's calls with a valid time range and error %q", u, c.says)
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
	if r := w.Audit.Last.Load(); r.Action != "policy.replay" || r.Resource != "false" {
		t.Errorf("the record says %s of %q", r.Action, r.Resource)
	}
}

// TestReplayMatchesEnforcement replays rules against the logged key operations, then saves the rules, repeats the
// operations, and compares the results.
func TestReplayMatchesEnforcement(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog)
	auditor := w.UserNamed("ann", entity.Auditor)
	uses := keyUses(w)
	// refused runs all operations and counts the denials by action.
	refused := func() map[string]int {
		counts := map[string]int{}
		for _, u := range uses {
			_, err := u.Run()
			if action := w.Audit.Last.Load().Action; errors.Is(err, fault.Forbidden) {
				counts[action]++
			} else if err != nil {
				t.Fatalf("%s: %v", u.Name, err)
			}
		}
		return counts
	}
	from := w.Now()
	if none := refused(); len(none) > 0 {
		t.Fatalf("refused without a policy: %v", none)
	}
	to := w.Now()
	for _, rule := range []string{
		"false", failingRule, "operation_class == 'protect'", "operation in ['encrypt', 'sign', 'rewrap']", "identity.name == 'demo' && context.name == 'user-pii'",
		"algorithm.name == 'AES-256-GCM'", "algorithm.cipher != 'AES' || operation_class == 'process'", "data.size > 20", "data.size <= 1 || operation_class == 'process'",
		"now < timestamp('2000-01-01T00:00:00Z')", "now > timestamp('2000-01-01T00:00:00Z')", "algorithm.security_bits >= 128",
	} {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Expression: rule, From: from, To: to})
		if err != nil {
			t.Fatal(err)
		}
		if out.Judged+out.Unjudged != len(uses) || out.Already > 0 || out.Next != "" {
			t.Errorf("%s: of %d calls %+v", rule, len(uses), out)
		}
		w.PutPolicy(policies.PolicySpec{Expression: rule})
		unknown, live := out.Unjudged, refused()
		w.DeletePolicy("p")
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
	auditor := w.UserNamed("ann", entity.Auditor)
	w.PutPolicy(policies.PolicySpec{Name: "no-decrypt", Expression: "operation != 'decrypt'"})
	w.PutPolicy(policies.PolicySpec{Name: "small", Expression: "data.size < 50", Contexts: []string{"payment-data"}})
	w.PutPolicy(policies.PolicySpec{Name: "warns", Expression: "false", Enforcement: entity.EnforceWarn})
	w.PutPolicy(policies.PolicySpec{Name: "off", Expression: "false", Disabled: true})
	for _, c := range []struct {
		in             policies.PolicyReplay
		unmet, already int
	}{
		{policies.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}}, 0, 2},
		{policies.PolicyReplay{Expression: "false", Operations: []string{"crypto.decrypt"}, Name: "no-decrypt"}, 2, 0},
		{policies.PolicyReplay{Expression: "true", Operations: []string{"crypto.decrypt"}}, 0, 0},
		{policies.PolicyReplay{Expression: "data.size != 50", Contexts: []string{"payment-data"}}, 0, 1},
		{policies.PolicyReplay{Expression: "data.size != 5", Contexts: []string{"payment-data"}}, 1, 0}, // not the item that is already denied
	} {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &c.in)
		judged := 1
		if c.in.Operations != nil { // a decryption and a batch
			judged = 2
		}
		if err != nil || len(out.Unmet) != c.unmet || out.Already != c.already || out.Judged != judged {
			t.Errorf("%+v: got %+v, %v, want %d unmet, Already = %v and Judged = %v",
				c.in, out, err, c.unmet, c.already, judged)
		}
	}
}

// Replay ignores other tenants' calls in the same audit log.
func TestReplaySeesItsTenantAlone(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	other := w.NewTenant("second")
	w.NewContext(other, contexts.ContextSpec{Name: "user-pii"})
	app := w.NewApplication(other, "theirs", "user-pii")
	if _, err := w.Engine.Encryption.Encrypt(t.Context(), testbed.CallOf(testbed.Subject(app)), &encryption.EncryptRequest{Context: "user-pii"}); err != nil {
		t.Fatal(err)
	}
	for tenant, want := range map[string]string{w.Tenant: w.App.ID, other: app.ID} {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), w.UserCall(tenant, entity.Auditor), &policies.PolicyReplay{Expression: "false"})
		if err != nil || len(out.Unmet) == 0 || slices.ContainsFunc(out.Unmet, func(u policies.UnmetCalls) bool { return u.Subject != want }) {
			t.Errorf("%s: got %+v, %v, want unmet calls, all by %s", tenant, out, err, want)
		}
	}
}

// Replay evaluates the logs of reachable nodes and reports the unreachable node once.
func TestReplayWithoutANode(t *testing.T) {
	testenv.Sequential(t)
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog, func(c *engine.Config) {
		own := c.Audit.Search
		c.Audit.Search = func(ctx context.Context, q *audit.Query, only string, from map[string]uint64) []auditquery.NodeResult {
			parts := own(ctx, q, only, from)
			if from["node_2"] != 1 { // a node is not queried once its log is exhausted
				parts = append(parts, auditquery.NodeResult{Node: "node_2", Problem: "it does not answer"})
			}
			return parts
		}
	})
	for range auditquery.MaxLimit + 1 {
		w.MustEncrypt("user-pii", "secret", "")
	}
	auditor := w.UserNamed("ann", entity.Auditor)
	judged, missing, in := 0, 0, policies.PolicyReplay{Expression: "true"}
	for first := true; first || in.After != ""; first = false {
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &in)
		if err != nil {
			t.Fatal(err)
		}
		judged, missing, in.After = judged+out.Judged, missing+len(out.Missing), out.Next
	}
	if judged != auditquery.MaxLimit+1 || missing != 1 {
		t.Errorf("%d calls were judged, and nodes were missing %d times", judged, missing)
	}
}

// TestReplayTimeLimit checks the deadline of a replay's search, on a node and in tests.
func TestReplayTimeLimit(t *testing.T) {
	t.Parallel()
	for minimum, want := range map[time.Duration]time.Duration{0: 3 * time.Second, time.Hour: 45 * time.Minute} {
		var deadline time.Time
		w := testbed.New(t, func(c *engine.Config) {
			c.MinTimeout = minimum
			c.Audit.Search = func(ctx context.Context, _ *audit.Query, _ string, _ map[string]uint64) []auditquery.NodeResult {
				deadline, _ = ctx.Deadline()
				return nil
			}
		})
		auditor := w.UserNamed("ann", entity.Auditor)
		before := time.Now()
		_, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Expression: "true"})
		w.Check(err)
		if began := deadline.Add(-want); began.Before(before) || began.After(time.Now()) {
			t.Errorf("MinTimeout %v: the search had %v, want %v", minimum, deadline.Sub(before), want)
		}
	}
}

// Calls by a deleted application are replayed even though its team is unknown.
func TestReplayOfDeletedApplication(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	auditor := w.UserNamed("ann", entity.Auditor)
	if _, err := w.Store.Propose(t.Context(), command.DeleteApplication{Tenant: w.Tenant, Application: w.App.ID}); err != nil {
		t.Fatal(err)
	}
	out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Expression: "operation == 'decrypt' || identity.team == 'red'"})
	if err != nil || out.Judged != 1 || len(out.Lacking) != 1 || out.Lacking[0].Input != "identity.team" {
		t.Errorf("got %+v, %v, want 1 judged call and only identity.team lacking", out, err)
	}
	out, err = w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Expression: "identity.id != '" + w.App.ID + "'"})
	if err != nil || out.Unjudged > 0 || len(out.Unmet) == 0 || out.Unmet[0].Name != "" {
		t.Errorf("got %+v, %v, want all calls judged, and unmet calls without a name", out, err)
	}
}

func TestReplayRefuses(t *testing.T) {
	t.Parallel()
	w := newFixtureWithHistory(t)
	for _, role := range []entity.Role{entity.Viewer, entity.Developer, entity.Operator, entity.Backup} {
		if _, err := w.Engine.Policies.ReplayPolicy(t.Context(), w.UserNamed("one-"+string(role), role), &policies.PolicyReplay{Expression: "true"}); !errors.Is(err, fault.Forbidden) {
			t.Errorf("%s: got %v, want Forbidden", role, err)
		}
	}
	auditor := w.UserNamed("ann", entity.Auditor)
	for field, in := range map[string]policies.PolicyReplay{
		"expression": {Expression: "data.sise < 5"}, "contexts": {Expression: "true", Contexts: []string{"none"}}, "operations": {Expression: "true", Operations: []string{"tea"}},
	} {
		_, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &in)
		testbed.WantBadField(t, err, field)
	}
	_, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &policies.PolicyReplay{Expression: "true", After: "x"})
	testbed.WantError(t, err, fault.Malformed, "after") // the cursor error has no field
}

// TestReplayPaginates replays more calls than fit in one page of search results.
func TestReplayPaginates(t *testing.T) {
	t.Parallel()
	w := testbed.New(t, testbed.SearchOwnLog)
	const calls = 2*auditquery.MaxLimit + 10
	for range calls {
		w.MustEncrypt("user-pii", "secret", "")
	}
	auditor := w.UserNamed("ann", entity.Auditor)
	judged, in := 0, policies.PolicyReplay{Expression: "false"}
	for first := true; first || in.After != ""; first = false { // a loaded host may need several requests
		out, err := w.Engine.Policies.ReplayPolicy(t.Context(), auditor, &in)
		if err != nil {
			t.Fatal(err)
		}
		if len(out.Unmet) != 1 || out.Unmet[0].Calls != out.Judged || (out.Next == "") != out.Reached.IsZero() {
			t.Fatalf("got %+v, want one unmet entry for all judged calls, and Next and Reached both set or both empty",
				out)
		}
		judged, in.After = judged+out.Judged, out.Next
	}
	if judged != calls {
		t.Errorf("%d of %d calls were judged", judged, calls)
	}
}
