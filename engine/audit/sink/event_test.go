package sink

import (
	"testing"

	"cryptoserve/engine/access/rights"
)

func TestEveryActionHasAnEventType(t *testing.T) {
	for _, action := range rights.All() {
		if _, ok := eventTypes[action.Event()]; !ok {
			t.Errorf("%s has no event type", action)
		}
	}
	for _, action := range rights.MutatingNames() {
		if eventTypeOf(action).class == apiActivity {
			t.Errorf("%s is mutating, but is classified as API activity", action)
		}
	}
}

func TestEventTypeOfUnknownAction(t *testing.T) {
	for action, like := range map[string]rights.Action{
		"future.list":   rights.ListKeys,
		"future.create": rights.CreateKey,
		"user.add":      rights.CreateUser,
		"future.rotate": rights.Request,
		"future.login":  rights.Request,
		"crypto.list":   rights.Encrypt,
		"":              rights.Request,
	} {
		if got, want := eventTypeOf(action), eventTypeOf(string(like)); got != want {
			t.Errorf("%q: got %v, want %v", action, got, want)
		}
	}
}
