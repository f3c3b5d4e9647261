package entity

import "regexp"

var idPattern = regexp.MustCompile(`^(app_[a-z0-9-]*|user|node|hold)_[0-9a-f]{16}$`)

// LooksLikeID reports whether a name has the form of the ID of an application, user, node or legal hold. These records
// can be looked up by either name or ID, so a name in that form could select a different record.
func LooksLikeID(name string) bool { return idPattern.MatchString(name) }

// Withheld takes the place of a name or reason that belongs to a tenant whose contents the caller may not see.
const Withheld = "[withheld]"
