package client

import (
	"net/http"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestEmptyPlanDigestDoesNotDropTheCheck(t *testing.T) {
	c, _ := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/plan" {
			t.Errorf("%s was sent without its plan", r.URL.Path)
		}
		writeJSON(t, w, http.StatusOK, jsonType, struct{}{})
	})
	ctx := WithPlan(t.Context(), "")

	if err := rotate(ctx, c); err == nil || !strings.Contains(err.Error(), "WithPlan") {
		t.Errorf("got %v, want an error that names WithPlan", err)
	}
	if _, err := c.PlanAct(ctx, wire.ActRequest{}); err != nil {
		t.Error(err)
	}
}
