package incident

import (
	"slices"

	"cryptoserve/engine/record/directory"
)

// recoveryFollowUp is the follow-up for every unauthorized access recovery.
var recoveryFollowUp = textItem("somebody had the machine of a node, its token and the PIN: find out who can use it, change the PIN, and treat the node "+
	"as one in the wrong hands", "cryptoserve incident node NODE-ID")

// Recovered returns the plan for a user added by an unauthorized access recovery. The operator who reads it may belong
// to another tenant, so it lists only objects related to this user.
func Recovered(cluster Cluster, tenants []Tenant, tenant Tenant, u *directory.User, now int64) *Plan {
	p := &Plan{Incident: "recovery", ID: u.ID, Name: u.Name}
	createdByUser := namesWhere(tenant.Applications(), func(a *directory.Application) bool { return a.CreatedBy == u.ID }, applicationLabel)
	p.Revoked = slices.Concat(textItem("the user is disabled: they cannot sign in", ""), credentialItems(tenant, u, now), pendingItems(cluster, tenants, u, now),
		listItem("all tokens of the applications that they created", createdByUser, ""))
	made := namesWhere(tenant.Users(), func(o *directory.User) bool {
		return o.ID != u.ID && o.Status == directory.Enabled && o.ControlledBy(u.ID)
	},
		func(o *directory.User) string { return o.Name + " (" + o.ID + ")" })
	p.FollowUps = slices.Concat(
		listItem("this user created, invited or enabled these users, or chose their roles or password: end those that nobody knows", made,
			"cryptoserve incident recovery USER"),
		approvedNodeItems(cluster, u), recoveryFollowUp,
		textItem("have an owner of the tenant check the audit log for what they changed: users, roles, grants, keys, policies", ""))
	return p
}

// RecoveryInvitation returns the plan for an unused invitation from an unauthorized access recovery.
func RecoveryInvitation(i *directory.Invitation) *Plan {
	return &Plan{Incident: "recovery", ID: i.ID, Name: "an invitation that nobody has used yet", Revoked: textItem("the invitation", ""), FollowUps: recoveryFollowUp}
}
