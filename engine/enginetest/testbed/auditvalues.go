package testbed

import (
	"slices"
	"sync"
	"testing"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// actionsWithValues has a key for each action that has recorded values in any test.
var actionsWithValues sync.Map

func noteValues(r *audit.Record) {
	if len(r.Changes) > 0 && r.Action == string(rbac.ChangeValues) {
		actionsWithValues.Store(r.Cause, true)
	} else if len(r.Changes) > 0 {
		actionsWithValues.Store(r.Action, true)
	}
}

func ExpectValues(t *testing.T, action string) {
	t.Helper()
	if _, ok := actionsWithValues.Load(action); !ok && !t.Skipped() {
		t.Errorf("%s recorded no old and new values", action)
	}
}

// MainRecords removes the records that only hold further values of a change, and the copies for other tenants.
func MainRecords(records []audit.Record) []audit.Record {
	return slices.DeleteFunc(records, func(r audit.Record) bool {
		return r.Action == string(rbac.ChangeValues) || r.Kind == audit.ExternalUserKind
	})
}
