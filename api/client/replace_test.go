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

func TestZeroFieldsWeakenNothingWithoutABase(t *testing.T) {
	t.Parallel()
	stored := wire.Settings{AddressRate: wire.Rate{PerSecond: 1, Burst: 2}, DestroyWaitDays: 90, Revision: 3}
	var sent string
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent = string(body)
		writeJSON(t, w, http.StatusOK, "application/json", stored)
	})

	settings := wire.ChangeSettingsRequest{Settings: wire.Settings{SubjectRate: wire.Rate{PerSecond: 5}, Revision: 3}}
	policy := wire.ChangeContextRequest{AlgorithmPolicy: &wire.AlgorithmPolicy{Enforcement: "enforce"}}
	check := func(err error, want map[string]bool) {
		t.Helper()
		for member, present := range want {
			if err != nil || strings.Contains(sent, member) != present {
				t.Errorf("got %v and the body %s, want the presence of %s to be %t", err, sent, member, present)
			}
		}
	}

	_, err := c.ChangeSettings(t.Context(), settings)
	check(err, map[string]bool{"destroy_wait_days": false, "address_rate": false, "subject_rate": true, "context_rate": true})
	_, err = c.ChangeSettings(WithBase(t.Context(), stored), settings)
	check(err, map[string]bool{"destroy_wait_days": true, "address_rate": true})

	_, err = c.ChangeContext(t.Context(), "cards", policy)
	check(err, map[string]bool{"minimum_bits": false, "require_quantum_safe": false, "enforcement": true})
	_, err = c.ChangeContext(WithBase(t.Context(), wire.Context{}), "cards", policy)
	check(err, map[string]bool{"minimum_bits": true, "require_quantum_safe": true})
}

func TestNewMembersAreDroppedForAnEarlierNode(t *testing.T) {
	t.Parallel()
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		field := fieldIf(strings.Contains(string(body), "previous_roles"), "previous_roles") +
			fieldIf(strings.Contains(string(body), "named_keys"), "grants[0].named_keys")
		if field == "" {
			writeJSON(t, w, http.StatusOK, "application/json", struct{}{})
			return
		}

		writeJSON(t, w, http.StatusBadRequest, "application/problem+json", wire.Problem{
			Status: http.StatusBadRequest, Code: "malformed-request", Errors: []wire.ProblemField{{Field: field, Detail: "is unknown"}},
		})
	})

	roles := wire.RolesRequest{Roles: []string{"viewer"}, PreviousRoles: []string{"admin"}}
	if _, err := c.SetUserRoles(t.Context(), "u", roles); err != nil {
		t.Errorf("previous roles: %v", err)
	}

	for coverage, wantAccepted := range map[string]bool{"all": true, "none": false} {
		req := wire.ChangeApplicationRequest{Grants: []wire.Grant{{Context: "a", NamedKeys: coverage}}}
		if _, err := c.ChangeApplication(t.Context(), "app", req); (err == nil) != wantAccepted {
			t.Errorf("named keys %s: got %v, want acceptance to be %t", coverage, err, wantAccepted)
		}
	}
}

func fieldIf(rejected bool, field string) string {
	if rejected {
		return field
	}
	return ""
}
