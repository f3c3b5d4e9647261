package incident

import (
	"regexp"
	"slices"

	"cryptoserve/engine/record/entity"
)

// recoveryFollowUp is the step that an operator must take after an attacker has run 'cryptoserved recover-access' on a
// node's host to invite a new operator or owner.
var recoveryFollowUp = textItem("the attacker had access to a node's host, HSM and PIN: review who has that "+
	"access, change the PIN and treat the node as compromised", "cryptoserve incident node NODE-ID")

// Recovered returns the incident response plan for a user whom an attacker added with 'cryptoserved recover-access'.
// The operator who reads the plan may belong to another tenant, so the plan lists only objects that may be related
// to this user.
func Recovered(who *Person, now int64) *Plan {
	p := who.plan("recovery", true, "cryptoserve incident recovery USER", now)
	p.FollowUps = slices.Concat(p.FollowUps, recoveryFollowUp,
		textItem("have a tenant owner review the audit log for the user's changes to users, roles, grants, keys "+
			"and policies", ""))
	return p
}

// RecoveryInvitation returns the incident response plan for an unused invitation that an attacker created with
// 'cryptoserved recover-access'.
func RecoveryInvitation(i *entity.Invitation) *Plan {
	return &Plan{Incident: "recovery", ID: i.ID, Name: "an unused invitation", Revoked: textItem("the invitation", ""), FollowUps: recoveryFollowUp}
}

// WithholdNames edits the plan for an operator who may not see the names in the user's tenant. It reduces each listed
// object to its ID, passed through withhold, or to a placeholder if it has no ID.
func (p *Plan) WithholdNames(withhold func(id string) string) {
	p.Name = p.ID
	for _, item := range slices.Concat(p.Revoked, p.Unchanged, p.FollowUps) {
		for i, label := range item.Names {
			item.Names[i] = entity.Withheld
			if ids := idInLabel.FindAllString(label, -1); len(ids) > 0 {
				item.Names[i] = withhold(ids[len(ids)-1]) // a name precedes the ID
			}
		}
	}
}

var idInLabel = regexp.MustCompile(`\b(app_[a-z0-9-]*|user|node|invitation|approval|binding)_[0-9a-f]{16}\b`)
