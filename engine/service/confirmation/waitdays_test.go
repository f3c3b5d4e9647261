package confirmation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/contexts"
)

func TestPreviewUsesTheRequestedWaitingPeriod(t *testing.T) {
	t.Parallel()
	for _, days := range []int{10, 90} {
		t.Run(fmt.Sprint(days, " days"), func(t *testing.T) {
			t.Parallel()
			w := testbed.New(t, testbed.SearchOwnLog)
			w.FreezeClock()
			w.NewContext(w.Tenant, contexts.ContextSpec{Name: "orders"})
			id := w.ActiveKey("orders")
			w.Rotate("orders")

			plan, err := w.Engine.Confirmation.PlanAction(t.Context(), w.Owner(), "key.destroy", id, &days)
			w.Check(err)
			w.Check(w.Engine.Confirmation.CheckPlan(t.Context(), w.Owner(), rbac.DestroyVersion, plan.Digest()))
			w.Check(testbed.Second(w.Engine.KeyVersions.DestroyVersion(t.Context(), w.Owner(), id, "retired", &days)))

			due := time.UnixMilli(w.Version(id).DestroyAt).UTC().Format(time.RFC3339)
			if text := testbed.Effects(plan); !strings.Contains(text, due) {
				t.Errorf("the preview is %q, want the date %s", text, due)
			}
		})
	}
}

func TestPreviewValidatesTheWaitingPeriod(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	w.NewTenant("acme")
	owner := w.Account(w.Tenant, "ann", entity.Owner, entity.Operator)
	preview := func(act, target string, days *int) (string, error) {
		call := w.SignedIn(owner)
		plan, err := w.Engine.Confirmation.PlanAction(t.Context(), call, act, target, days)
		if err != nil {
			return "", err
		}
		return testbed.Effects(plan), nil
	}

	for want, days := range map[string]*int{"(30 days)": nil, "(45 days)": new(45)} {
		if text, err := preview("tenant.delete", "acme", days); err != nil || !strings.Contains(text, want) {
			t.Errorf("the preview is %q, %v; want %s", text, err, want)
		}
	}

	for _, tt := range []struct {
		act, target string
		days        int
	}{
		{"tenant.delete", "acme", -1},
		{"key.destroy", w.ActiveKey("user-pii"), 367},
		{"context.disable", "user-pii", 30},
	} {
		if _, err := preview(tt.act, tt.target, &tt.days); fault.Of(err) != fault.Malformed {
			t.Errorf("%s with %d days: got %v, want an invalid field", tt.act, tt.days, err)
		}
	}
}
