package client

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestClearingWorksOnEveryNode(t *testing.T) {
	t.Parallel()
	stored := wire.Application{Grants: []wire.Grant{{Context: "a", Budget: &wire.GrantBudget{Records: 1, Seconds: 2}}}}
	const emptyBudget = `"budget":{}`

	for name, node := range map[string]struct {
		rejected func(body string) (field string)
		requests int
		want     string // the field that the error names
	}{
		"current": {requests: 1, rejected: func(body string) string {
			return fieldIf(!strings.Contains(body, emptyBudget), "grants[0].budget")
		}},
		"earlier release": {requests: 3, rejected: func(body string) string {
			if strings.Contains(body, "revision") {
				return "revision"
			}
			return fieldIf(strings.Contains(body, emptyBudget), "grants[0].budget")
		}},
		"another mistake": {requests: 2, want: "team", rejected: func(body string) string {
			if strings.Contains(body, emptyBudget) {
				return "team"
			}
			return "grants[0].budget"
		}},
	} {
		requests := 0
		c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
			requests++
			body, _ := io.ReadAll(r.Body)
			field := node.rejected(string(body))
			if field == "" {
				writeJSON(t, w, http.StatusOK, "application/json", stored)
				return
			}

			writeJSON(t, w, http.StatusBadRequest, "application/problem+json", wire.Problem{
				Status: http.StatusBadRequest, Code: "malformed-request", Errors: []wire.ProblemField{{Field: field, Detail: "is invalid"}},
			})
		})

		req := wire.ChangeApplicationRequest{Grants: []wire.Grant{{Context: "a"}}, Revision: 1}
		_, err := c.ChangeApplication(WithBase(t.Context(), stored), "app", req)

		succeeded := node.want == "" && err == nil
		failedAsWanted := errors.Is(err, ErrMalformed) && rejectsField(err, node.want)
		if !succeeded && !failedAsWanted || requests != node.requests {
			t.Errorf("%s: got %v after %d requests, want a rejection of %q after %d", name, err, requests, node.want, node.requests)
		}
	}
}

func fieldIf(rejected bool, field string) string {
	if rejected {
		return field
	}
	return ""
}
