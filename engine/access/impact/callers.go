package impact

import (
	"time"

	"cryptoserve/engine/access/rbac"
)

// Use selects the audit records that show a use of stored material. An empty field selects all.
type Use struct {
	Target       string // the ID of a key version or a KMIP object, or the name of a secret
	Store        string // a KMIP store
	Actions      []rbac.Action
	Applications []string // IDs
}

// Caller is an application that used stored material.
type Caller struct {
	Name   string
	Calls  int
	More   bool // Calls is a lower bound
	Last   time.Time
	KeyIDs []string // as audited; for a secret, its versions
}

// callerEffects lists the recent callers, for each of which did returns a phrase such as "used this version". No effect
// is part of the digest, because the result of the search varies.
func (f *Facts) callerEffects(use Use, did func(Caller) string) (list []Effect) {
	if f.Callers == nil {
		return nil
	}
	callers, complete := f.Callers(use)
	for _, c := range callers[:min(len(callers), maxListedNames)] {
		calls := plural(c.Calls, "call", "calls")
		if c.More {
			calls += " or more"
		}
		list = append(list, volatileEffect("", "%s %s in the last 30 days: %s, most recently %s.", c.Name, did(c), calls, f.ago(c.Last)))
	}
	if left := len(callers) - maxListedNames; left > 0 {
		list = append(list, volatileEffect("", "So did %s.", plural(left, "more application", "more applications")))
	}
	if !complete {
		list = append(list, volatileEffect("", "The list of recent callers may be incomplete, because not all audit records "+
			"could be searched. Check with 'cryptoserve audit search'."))
	}
	return list
}
