package directory

import "slices"

// Control records that another user could have signed in as this one: they set the password, created the account or invited its
// user, or could have acted as somebody who did.
type Control struct {
	User string `cbor:"1,keyasint"`
	// Made is set when the other user only created the account, or gave it the right to approve, and never knew its password.
	Made bool `cbor:"2,keyasint,omitempty"`
}

// anyUser stands for every user. It replaces a list that would be longer than maxControls.
const anyUser = "*"

// maxControls bounds what a record lists.
const maxControls = 64

// ControlBy returns the controls that an account gets when the user by creates it, appoints it (made) or sets its password: that
// of by, and of everybody who could have acted as by.
func ControlBy(by *User, made bool) []Control {
	list := []Control{{User: by.ID, Made: made}}
	for _, c := range by.Controls {
		_, recovery := c.isRecovery()
		list = AddControls(list, []Control{{User: c.User, Made: c.Made || made || recovery}})
	}
	return list
}

// AddControls returns a list with more controls in it.
func AddControls(list, more []Control) []Control {
	list = slices.Clone(list)
	for _, c := range more {
		if i := slices.IndexFunc(list, func(o Control) bool { return o.User == c.User }); i >= 0 {
			list[i].Made = list[i].Made && c.Made
		} else {
			list = append(list, c)
		}
	}
	if len(list) > maxControls {
		return append(Recoveries(list), Control{User: anyUser})
	}
	return list
}

func (u *User) controlOf(id string) (Control, bool) {
	i := slices.IndexFunc(u.Controls, func(c Control) bool { return c.User == id || c.User == anyUser })
	if i < 0 {
		return Control{}, false
	}
	return u.Controls[i], true
}

// ControlledBy reports whether another user could have signed in as this one, or has made the account.
func (u *User) ControlledBy(id string) bool {
	_, ok := u.controlOf(id)
	return ok || u.PasswordBy == id
}

// CommonController returns the id of a user who could have acted both as the requester and as the approver of an act. It is empty when
// nobody could, so that the two are two people as far as records tell.
//
// Somebody must say who the people of a tenant are, and that is its first user. So accounts that the first user only created
// count as other people; accounts whose password the first user has set do not.
func CommonController(requester, approver *User, first string) string {
	if requester.ID == approver.ID || approver.PasswordBy == requester.ID {
		return requester.ID
	}
	if c, ok := approver.controlOf(requester.ID); ok && (!c.Made || requester.ID != first) {
		return requester.ID
	}
	if c, ok := requester.controlOf(approver.ID); ok && (!c.Made || approver.ID != first) {
		return approver.ID
	}
	for _, c := range requester.Controls {
		if _, ok := c.isRecovery(); ok {
			continue // who came back, and whom they let in, are told apart by time: see Recovered
		}
		if o, ok := approver.controlOf(c.User); ok && (c.User != first || !c.Made && !o.Made) {
			return c.User
		}
	}
	return ""
}

// FirstUserID returns the id of a tenant's first user, who may be gone. Users are those that it has.
func (t *Tenant) FirstUserID(users []*User) string {
	switch {
	case t == nil || t.FirstUser == "" && len(users) == 0:
		return ""
	case t.FirstUser != "":
		return t.FirstUser
	}
	first := users[0]
	for _, u := range users[1:] {
		if u.CreatedAt < first.CreatedAt || u.CreatedAt == first.CreatedAt && u.ID < first.ID {
			first = u
		}
	}
	return first.ID
}
