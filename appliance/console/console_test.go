package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func TestRoleHintDependsOnPermissions(t *testing.T) {
	denied := &client.Error{Status: http.StatusForbidden, Detail: "denied"}
	for action, wantLines := range map[rbac.Action]int{rbac.SealNode: 2, rbac.RemoveMember: 3} {
		v := &request{user: &wire.WhoAmIResponse{Actions: []string{string(rbac.SealNode)}}, permission: action}
		if got := v.errorAlert(denied).Lines; len(got) != wantLines {
			t.Errorf("%s: got %q, want %d lines", action, got, wantLines)
		}
	}
}

func TestRecommendationIsNotShownAsInUse(t *testing.T) {
	const inUse, recommended = "AES-256-GCM", "P256MLKEM768"
	c := &wire.ContextDetail{RecommendedAlgorithm: recommended, Derived: &wire.Derived{Algorithm: "X25519MLKEM768"}}
	c.Layers = new(wire.Layers)
	for algorithm, want := range map[string]string{inUse: recommended + " (not in use)", recommended: "the algorithm in use"} {
		c.Algorithm = algorithm
		if got := classificationFacts(c)[0].Value.Text; got != want {
			t.Errorf("%s: got %q, want %q", algorithm, got, want)
		}
	}
}

func TestBlockedContextIsNotShownAsActive(t *testing.T) {
	c := &wire.ContextDetail{Context: wire.Context{Status: "active", Blocked: "encryption fails"}}
	c.Usability = &wire.Usability{Cause: "fips-mode"}
	if got := contextStatusCell(&c.Context); got.Text != "unusable" || got.State != "bad" {
		t.Errorf("got the status %+v, want a red badge that says unusable", got)
	}
	if got := contextAlert(c); got == nil || got.Lines[0] != "Encryption fails." {
		t.Errorf("got the alert %+v, want the reason", got)
	}
}

func TestSavedPolicyShowsWarnings(t *testing.T) {
	if out := savedPolicy(&wire.Policy{Name: "p"}, "saved"); len(out.sections) != 0 {
		t.Errorf("without warnings: %+v", out)
	}
	if out := savedPolicy(&wire.Policy{Name: "p", Warnings: []string{"careful"}}, "saved"); len(out.sections) != 1 || out.sections[0].Alerts[0].Lines[0] != "Careful." {
		t.Errorf("with a warning: %+v", out)
	}
}

func TestKMIPRecoveryShowsWhatRemainsAndWhatItReplaced(t *testing.T) {
	if out := recoveredKMIPObject("The object was recovered.", &wire.KMIPObject{}); len(out.sections) != 0 {
		t.Errorf("a complete recovery: %+v", out)
	}
	out := recoveredKMIPObject("The object was recovered.", &wire.KMIPObject{
		Locks: []wire.KMIPLock{{Cause: "sensitive"}}, NameConflicts: []wire.KMIPNameConflict{{Name: "lb", Object: "id-3"}},
		Replaced: []wire.KMIPAttribute{{Name: "x-host", Value: "esx2"}},
	})
	if lines := out.sections[0].Alerts[0].Lines; !strings.Contains(lines[0], "id-3") || !strings.Contains(lines[1], "Locks remain") ||
		out.sections[1].Table.Rows[0][1].Text != "esx2" {
		t.Errorf("partial recovery: got %+v, want the conflict with id-3, remaining locks and the replaced value esx2", out)
	}
}

func TestApprovalDetailsSpellDurations(t *testing.T) {
	for detail, want := range map[string]string{
		"waiting period: 168h0m0s after the final approval": "Waiting period: 7 days after the final approval.",
		"period: 49h1m30s": "Period: 2 days 1 hour 1 minute 30 seconds.",
		"period: 5m0s":     "Period: 5 minutes.",
		"period: 1m0.5s":   "Period: 1m0.5s.",
		"period: 1ms":      "Period: 1ms.",
	} {
		if got := approvalDetails(&wire.Approval{Details: []string{detail}}); len(got) != 1 || got[0] != want {
			t.Errorf("%q: got %q, want %q", detail, got, want)
		}
	}
}

// rejectingAPI rejects the field read_only in every request.
type rejectingAPI struct{}

func (rejectingAPI) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{
		StatusCode: http.StatusBadRequest, Header: http.Header{"Content-Type": {client.ProblemType}},
		Body: io.NopCloser(strings.NewReader(`{"errors":[{"field":"read_only","detail":"cannot be combined with csr"}]}`)),
	}, nil
}

func TestFormErrorsUseLabels(t *testing.T) {
	api, err := client.New(client.Config{Server: "https://localhost", Transport: rejectingAPI{}, Token: client.StaticToken("t")})
	if err != nil {
		t.Fatal(err)
	}
	const name = "enroll-kmip-client"
	fields, _ := operationsByName[name].fields(&request{api: api}, "")
	for input, want := range map[string]string{
		"csr=PRIVATE+KEY":     "Certificate signing request must not contain a private key.",
		"validity_days=x":     "Validity in days must be a whole number between 1 and 36500.",
		"validity_days=36501": "Validity in days must be a whole number between 1 and 36500.",
		"csr=x":               "Read-only access to the existing store: cannot be combined with “Certificate signing request”.",
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", http.NoBody)
		r.SetPathValue("act", name)
		r.PostForm, _ = url.ParseQuery(input)
		r.PostForm.Set("plan", digest(fields)+"."+digest([]string(nil)))
		p, err := runOperation(&request{r: r, ctx: t.Context(), api: api})
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(p.Alert.Lines, want) {
			t.Errorf("%s: got %q, want %q", input, p.Alert.Lines, want)
		}
	}
}
