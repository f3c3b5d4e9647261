package state

import (
	"bytes"
	"cmp"
	"slices"

	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
)

// mergeOverlaps combines an application's overlap with a lost one. Unless the side with the later one has already ended
// the earlier one, the credentials that either calls old end at the earlier deadline.
func (p *planner) mergeOverlaps(a *entity.Application, lost *entity.Overlap) *entity.Overlap {
	here := a.Overlap
	if here == nil || lost == nil {
		return cmp.Or(here, lost)
	}

	o := *here
	switch {
	case lost.Until <= here.Since && !p.holdsOldCredentials(p.cluster, a.ID, lost):
	case here.Until <= lost.Since && !p.holdsOldCredentials(p.backup, a.ID, here):
		o.Since = lost.Since
		o.Until = lost.Until
	case here.Since != lost.Since || here.Until != lost.Until:
		p.review(tablesByName[tableApplications], a, "was handed over on both sides, and its old credentials end at "+
			"the earlier deadline, which may have passed")
		o.Since = max(here.Since, lost.Since)
		o.Until = min(here.Until, lost.Until)
	}

	if bytes.Equal(lost.PublicKey, a.PublicKey) {
		o.PublicKey = lost.PublicKey
	}
	if bytes.Equal(lost.Certificate, a.Certificate) {
		o.Certificate = lost.Certificate
	}

	return &o
}

// holdsOldCredentials reports whether an application has a valid credential in a state that the end of an overlap would
// revoke. Access tokens are not stored, and expire by themselves.
func (p *planner) holdsOldCredentials(in *side, application string, o *entity.Overlap) bool {
	a := *in.Application(application)
	a.Overlap = o
	response := credential.ForOverlap(credentialsIn(in.txn), &a)

	valid := func(c credential.Credential) bool { return c.Expires > p.At }
	return slices.ContainsFunc(credential.Kinds, func(k *credential.Kind) bool {
		return k != credential.AccessToken && slices.ContainsFunc(response.Selected(k), valid)
	})
}
