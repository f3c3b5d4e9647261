package entity

import (
	"bytes"
	"slices"
)

// Enrolls reports whether changing an application from old to a has the effect of an enrollment in an existing KMIP
// store. old is nil for a new application. The state machine applies this rule, so changing it needs a protocol version.
//
// The KMIP port accepts only an application's certificate, and no other port serves KMIP objects. Its other credentials
// therefore do not matter.
func (a *Application) Enrolls(old *Application, isKMIPStore func(name string) bool) bool {
	newHolder := old == nil || len(a.Certificate) > 0 && !bytes.Equal(old.Certificate, a.Certificate) ||
		old.Status != Enabled && a.Status == Enabled
	return slices.ContainsFunc(a.SecretGrants, func(g SecretGrant) bool {
		return isKMIPStore(g.Store) && (newHolder || !slices.ContainsFunc(old.SecretGrants, func(had SecretGrant) bool {
			return had.Store == g.Store && had.Path == g.Path && (had.Read || !g.Read) && (had.Write || !g.Write)
		}))
	})
}
