package entity

import (
	"fmt"
	"testing"
)

// The requester and approver count as different people only if no single user could have acted as both.
func TestCommonController(t *testing.T) {
	person := func(id string, controls ...Control) *User { return &User{ID: id, Controls: controls} }
	made := func(by string) Control { return Control{User: by, Made: true} }
	reset := func(by string) Control { return Control{User: by} }
	const first = "first"
	letIn := func(by string) []Control { return ControlBy(person(by, Recovery(1)), true) }
	for name, c := range map[string]struct {
		requester, approver *User
		both                string
	}{
		"strangers":                             {person("ann"), person("bob"), ""},
		"the same":                              {person("ann"), person("ann"), "ann"},
		"made by who wants it":                  {person("ann"), person("bob", made("ann")), "ann"},
		"reset by who wants it":                 {person("ann"), person("bob", reset("ann")), "ann"},
		"password of who wants it, old record":  {person("ann"), &User{ID: "bob", PasswordBy: "ann"}, "ann"},
		"made by the first, who wants it":       {person(first), person("bob", made(first)), ""},
		"reset by the first, who wants it":      {person(first), person("bob", reset(first)), first},
		"asked through a puppet":                {person("puppet", made("ann")), person("ann"), "ann"},
		"asked through a colleague's account":   {person("bob", reset("ann")), person("ann"), "ann"},
		"two puppets":                           {person("puppet", made("ann")), person("other", made("ann")), "ann"},
		"two colleagues' accounts":              {person("bob", reset("ann")), person("cyd", reset("ann")), "ann"},
		"a puppet and a colleague's":            {person("bob", reset("ann")), person("puppet", made("ann")), "ann"},
		"made by different people":              {person("bob", made("ann")), person("cyd", made("dan")), ""},
		"a team that its first user made":       {person("bob", made(first)), person("cyd", made(first)), ""},
		"the first approves what his team asks": {person("bob", made(first)), person(first), ""},
		"the first took both accounts":          {person("bob", reset(first)), person("cyd", reset(first)), first},
		"the first asks through a colleague's":  {person("bob", reset(first)), person(first), first},
		"the first helped one with a password":  {person("bob", made(first)), person("cyd", reset(first)), ""},
		"both let in by one who came back":      {person("bob", letIn("eve")...), person("cyd", letIn("eve")...), "eve"},
		"let in by who came back and wants it":  {person("eve", Recovery(1)), person("cyd", letIn("eve")...), "eve"},
		"both let in by a first who came back":  {person("bob", letIn(first)...), person("cyd", letIn(first)...), ""},
		"let in by a first who came back":       {person(first, Recovery(1)), person("cyd", letIn(first)...), ""},
		"more than a record lists":              {person("bob"), person("cyd", Control{User: anyUser}), "bob"},
	} {
		if got := CommonController(c.requester, c.approver, first); got != c.both {
			t.Errorf("%s: got %q, want common controller %q", name, got, c.both)
		}
	}
}

// Control is transitive: a user who could act as another inherits that user's control.
func TestControlIsInherited(t *testing.T) {
	bob := &User{ID: "bob", Controls: []Control{{User: "ann"}, {User: "first", Made: true}}}
	if got := fmt.Sprint(ControlBy(bob, false)); got != "[{bob false} {ann false} {first true}]" {
		t.Errorf("got %v, want [{bob false} {ann false} {first true}]", got)
	}
	if got := fmt.Sprint(ControlBy(bob, true)); got != "[{bob true} {ann true} {first true}]" {
		t.Errorf("got %v, want [{bob true} {ann true} {first true}]", got)
	}
	var many []Control
	for i := range maxControls {
		many = AddControls(many, []Control{{User: fmt.Sprint(i)}})
	}
	if len(many) != maxControls || len(AddControls(many, many)) != maxControls {
		t.Fatalf("got %d controls, %d with duplicates added, want %d for both",
			len(many), len(AddControls(many, many)), maxControls)
	}
	if more := AddControls(many, []Control{{User: "x"}}); len(more) != 1 || more[0].User != anyUser {
		t.Errorf("got %v, want a single anyUser control", more)
	}
	// A long list of controllers cannot hide a recovery.
	if u := (&User{Controls: AddControls(many, []Control{Recovery(5)})}); len(u.Controls) != 2 || u.Recovered(6) != 5 {
		t.Errorf("got %v, want 2 controls, including the recovery at time 5", u.Controls)
	}
}

func TestFirstUser(t *testing.T) {
	users := []*User{{ID: "b", CreatedAt: 2}, {ID: "c", CreatedAt: 1}, {ID: "a", CreatedAt: 1}}
	for want, tenant := range map[string]*Tenant{"a": {}, "gone": {FirstUser: "gone"}, "": nil} {
		if got := tenant.FirstUserID(users); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
