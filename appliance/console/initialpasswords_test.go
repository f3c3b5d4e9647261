package console

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// constantAPI returns the same JSON object for every request.
type constantAPI string

func (body constantAPI) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{
		StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(string(body))),
	}, nil
}

// requestAs returns a request by a user who has an initial password or not. Every account derives from that password.
func requestAs(t *testing.T, initialPassword bool) *request {
	t.Helper()
	account := constantAPI(fmt.Sprintf(`{"id":"user_2","name":"carol","from_initial_password":%t}`, initialPassword))
	api, err := client.New(client.Config{Server: "https://localhost", Transport: account, Token: client.StaticToken("t")})
	if err != nil {
		t.Fatal(err)
	}

	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", http.NoBody)
	r.SetPathValue("id", "user_2")
	self := &wire.WhoAmIResponse{User: wire.User{ID: "user_1", InitialPassword: initialPassword}}
	return &request{r: r, ctx: t.Context(), api: api, user: self}
}

func TestPagesWarnOfInitialPasswords(t *testing.T) {
	pages := map[string]func(*request) (*page, error){
		"dashboard": overviewPage, "approvals": approvalsPage, "approval": approvalPage, "user": userPage,
	}
	for name, build := range pages {
		for _, initial := range []bool{false, true} {
			p, err := build(requestAs(t, initial))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if warns := strings.Contains(fmt.Sprint(p.Alert), "cannot request or approve"); warns != initial {
				t.Errorf("%s, initial password %t: the alert is %v", name, initial, p.Alert)
			}
		}
	}
}

func TestResultsWarnOfInitialPasswords(t *testing.T) {
	for _, name := range []string{"invite-user", "reset-password", "create-service-user", "issue-credential"} {
		for _, initial := range []bool{false, true} {
			out, err := operationsByName[name].run(requestAs(t, initial), "user_2", formValues{})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if warns := strings.Contains(fmt.Sprint(out.sections), "cannot request or approve"); warns != initial {
				t.Errorf("%s, initial password %t: the result is %v", name, initial, out.sections)
			}
		}
	}
}
