package sink

import (
	"testing"

	"cryptoserve/engine/access/rbac"
)

func TestEveryActionHasAnEventType(t *testing.T) {
	for _, action := range rbac.All() {
		if _, ok := eventTypes[action.Event()]; !ok {
			t.Errorf("%s has no event type", action)
		}
	}
	for _, action := range rbac.MutatingNames() {
		if eventTypeOf(action).class == apiActivity {
			t.Errorf("%s is mutating, but is classified as API activity", action)
		}
	}
}

func TestEventTypeOfUnknownAction(t *testing.T) {
	for action, like := range map[string]rbac.Action{
		"future.list":   rbac.ListKeys,
		"future.create": rbac.CreateKey,
		"user.add":      rbac.CreateUser,
		"future.rotate": rbac.Request,
		"future.login":  rbac.Request,
		"crypto.list":   rbac.Encrypt,
		"":              rbac.Request,
	} {
		if got, want := eventTypeOf(action), eventTypeOf(string(like)); got != want {
			t.Errorf("%q: got %v, want %v", action, got, want)
		}
	}
}
