package sink

import (
	"slices"
	"strings"

	"cryptoserve/engine/access/rights"
)

// eventType is the classification of an audit record in the SIEM formats.
type eventType struct {
	category, kind string // event.category and event.type of the Elastic Common Schema
	class          class
	activity       int // activity_id of the class
}

// class is a class of events in the Open Cybersecurity Schema Framework.
type class int

// The classes.
const (
	authentication   class = 3002
	entityManagement class = 3004
	apiActivity      class = 6003
)

// otherActivity is the activity of what a class has no number for. It needs a name, too.
const otherActivity = 99

// eventTypes translates the events of the action table.
var eventTypes = map[rights.Event]eventType{
	rights.EventLogon:      {"authentication", "start", authentication, 1},
	rights.EventLogoff:     {"authentication", "end", authentication, 2},
	rights.EventPreauth:    {"authentication", "info", authentication, 6},
	rights.EventCreate:     {"configuration", "creation", entityManagement, 1},
	rights.EventUpdate:     {"configuration", "change", entityManagement, 3},
	rights.EventDelete:     {"configuration", "deletion", entityManagement, 4},
	rights.EventEnable:     {"configuration", "change", entityManagement, 8},
	rights.EventDisable:    {"configuration", "change", entityManagement, 9},
	rights.EventActivate:   {"configuration", "change", entityManagement, 10},
	rights.EventDeactivate: {"configuration", "change", entityManagement, 11},
	rights.EventSuspend:    {"configuration", "change", entityManagement, 12},
	rights.EventResume:     {"configuration", "change", entityManagement, 13},
	rights.EventRead:       {"api", "access", apiActivity, 2},
	rights.EventUse:        {"api", "access", apiActivity, otherActivity},
}

// iamResources are the prefixes of the actions whose changes have the ECS category "iam".
var iamResources = []string{"application", "approval", "invitation", "passkey", "session", "tenant", "token", "user"}

// eventTypeOf classifies an action.
func eventTypeOf(action string) eventType {
	resource, verb, _ := strings.Cut(action, ".")
	event := rights.Action(action).Event()
	if event == rights.EventUnknown {
		event = inferEvent(resource, verb)
	}
	t := eventTypes[event]
	if t.class == entityManagement && slices.Contains(iamResources, resource) {
		t.category = "iam"
	}
	return t
}

// inferEvent classifies an action that a later version logged before a rollback. It is treated like a known action
// with the same verb if that verb implies a specific read or change, and as a use otherwise.
func inferEvent(resource, verb string) rights.Event {
	if resource == "crypto" {
		return rights.EventUse
	}
	for _, known := range rights.All() {
		event := known.Event()
		specific := event != rights.EventUse && event != rights.EventUpdate && eventTypes[event].class != authentication
		if specific && strings.HasSuffix(string(known), "."+verb) {
			return event
		}
	}
	return rights.EventUse
}
