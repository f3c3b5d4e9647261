package incident

import (
	"encoding/hex"
	"slices"

	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// UserOptions controls what happens to a user and the applications that they created.
type UserOptions struct {
	Offboard bool            // disable the user, who has left the organization
	Revoke   bool            // revoke the tokens of their applications
	NewOwner *directory.User // if set, takes over their applications
}

// User returns the incident response plan for a user who lost a device or left the organization.
func User(cluster Cluster, tenants []Tenant, tenant Tenant, u *directory.User, c UserOptions, now int64) *Plan {
	p := &Plan{Incident: "person", ID: u.ID, Name: u.Name}
	if c.Offboard {
		p.Revoked = textItem("the user's access (the account is disabled)", "")
	}
	p.Revoked = slices.Concat(p.Revoked, credentialItems(tenant, u, now), pendingItems(cluster, tenants, u, now))
	issued := credentialsIssuedBy(tenant, u, now)
	p.Revoked = append(p.Revoked, listItem("service user credentials that the user issued, and the pending requests "+
		"of those service users", slices.Clone(issued), "")...)
	p.FollowUps = append(p.FollowUps, listItem("replace these credentials so that automation can resume", issued,
		"cryptoserve user credential create USER")...)

	createdByUser := func(a *directory.Application) bool { return a.CreatedBy == u.ID }
	created := namesWhere(tenant.Applications(), createdByUser, applicationLabel)
	const ofUser = "client keys that the user added, and those of applications that the user created"
	clientKeys := clientKeyLabels(tenant.Applications(), u)
	if c.Revoke {
		p.Revoked = append(p.Revoked, listItem(ofUser, clientKeys, "")...)
		p.Revoked = append(p.Revoked, listItem("all tokens of applications that the user created", slices.Clone(created), "")...)
		p.FollowUps = append(p.FollowUps, listItem("issue new tokens so that these applications can resume", slices.Clone(created),
			"cryptoserve app rotate APP-ID --out-dir DIR")...)
	} else {
		p.FollowUps = append(p.FollowUps, listItem("replace the "+ofUser+"; they do not expire, and the user may "+
			"still hold them", clientKeys, "cryptoserve app client-key remove APP-ID KEY-ID")...)
		p.Unchanged = append(p.Unchanged, listItem("tokens of applications that the user created, which the user "+
			"may still hold", slices.Clone(created), "")...)
		p.FollowUps = append(p.FollowUps, listItem("rotate or revoke the tokens of these applications", slices.Clone(created),
			"cryptoserve app rotate APP-ID --out-dir DIR")...)
	}
	addWorkloadItems(p, tenant, u, c.Revoke)
	addTokenItems(p, tenant, u, c.Revoke, now)
	own := func(a *directory.Application) bool {
		return createdByUser(a) && len(a.SealedKey) == 0 && len(a.PublicKey)+len(a.Certificate) > 0 && a.KMIPCertificate == nil
	}
	enrolled := func(a *directory.Application) bool { return createdByUser(a) && a.KMIPCertificate != nil }
	p.FollowUps = append(p.FollowUps, listItem("the user enrolled these KMIP clients; if the user had access to "+
		"their private keys, replace the keys",
		namesWhere(tenant.Applications(), enrolled, applicationLabel), "cryptoserve kmip renew APP-ID --new-key")...)
	p.FollowUps = append(p.FollowUps, listItem("these applications manage their own private keys; if the user had "+
		"access to those keys, register new ones",
		namesWhere(tenant.Applications(), own, applicationLabel), "cryptoserve app rotate APP-ID --public-key FILE")...)
	switch {
	case len(created) == 0:
	case c.NewOwner != nil:
		p.Revoked = append(p.Revoked, textItem("the user's ownership of these applications, which "+c.NewOwner.Name+" takes over", "")...)
	case c.Offboard:
		p.FollowUps = append(p.FollowUps, textItem("transfer these applications to another user", "cryptoserve incident person "+u.ID+" --left --hand-over USER")...)
	}

	if !c.Offboard {
		p.Unchanged = append(p.Unchanged, textItem("the user's account and roles", "")...)
	}
	switch {
	case c.Offboard && u.Issuer != "":
		p.FollowUps = append(p.FollowUps, textItem("keep the user disabled; if you delete the user here but not at "+u.Issuer+", they can log in again as a new user", "")...)
	case u.Issuer != "":
		p.Unchanged = append(p.Unchanged, textItem("the user's account at "+u.Issuer+", which may still accept the lost device", "")...)
		p.FollowUps = append(p.FollowUps, textItem("revoke the user's sessions at the identity provider too; "+
			"until then, disable the user",
			"cryptoserve user disable "+u.ID)...)
	case !c.Offboard && u.Service:
		p.FollowUps = append(p.FollowUps, textItem("issue a new credential to the service user",
			"cryptoserve user credential create "+u.ID)...)
	case !c.Offboard:
		p.FollowUps = append(p.FollowUps, textItem("set a new password for the user", "cryptoserve user reset-password "+u.ID)...)
	}
	over := func(o *directory.User) bool {
		return o.ID != u.ID && o.Status == directory.Enabled && o.ControlledBy(u.ID)
	}
	p.FollowUps = append(p.FollowUps, listItem("disable any of these users that you do not recognize; this user "+
		"created, invited or enabled them, or set their roles or password",
		namesWhere(tenant.Users(), over, func(o *directory.User) string { return o.Name + " (" + o.ID + ")" }),
		"cryptoserve incident person USER --left")...)
	if u.Administers() {
		p.FollowUps = append(p.FollowUps, adminFollowUps(tenant)...)
	}
	p.FollowUps = append(p.FollowUps, approvedNodeItems(cluster, u)...)
	return p
}

// approvedNodeItems lists the recently joined nodes that u approved.
func approvedNodeItems(cluster Cluster, u *directory.User) []Item {
	recent := func(j *directory.Join) bool { return j.State == directory.JoinDone && j.DecidedBy == u.ID }
	return listItem("verify that these nodes are yours; this user approved them, and they joined in the last 24 hours", namesWhere(cluster.Joins(), recent,
		func(j *directory.Join) string { return j.Name + " (" + j.Node + ")" }), "cryptoserve incident node NODE-ID")
}

// credentialItems lists a user's credentials and sessions.
func credentialItems(tenant Tenant, u *directory.User, now int64) []Item {
	if u.Service {
		return listItem("credentials", namesWhere(tenant.Sessions(u.ID),
			func(s *directory.Session) bool { return s.ExpiresAt > now },
			func(s *directory.Session) string { return hex.EncodeToString(s.Hash[:8]) }), "")
	}
	var list []Item
	if u.Password != "" {
		list = textItem("the user's password", "")
	}
	sessions := namesWhere(tenant.Sessions(u.ID), func(s *directory.Session) bool { return s.ExpiresAt > now },
		func(s *directory.Session) string { return hex.EncodeToString(s.Hash[:8]) + " from " + s.Source })
	passkeys := namesWhere(pointers(u.Passkeys), func(*directory.Passkey) bool { return true }, func(k *directory.Passkey) string { return k.Name })
	return slices.Concat(list, listItem("passkeys", passkeys, ""), listItem("sessions", sessions, ""), textItem("device logins that the user approved and that are not yet complete", ""))
}

// credentialsIssuedBy describes the unexpired service user credentials that a user issued, directly or through a
// service user.
func credentialsIssuedBy(tenant Tenant, issuer *directory.User, now int64) (list []string) {
	users := map[string]*directory.User{}
	for _, u := range tenant.Users() {
		users[u.ID] = u
	}
	for _, u := range tenant.Users() {
		if u.Service {
			held := func(s *directory.Session) bool {
				return s.ExpiresAt > now && u.MayHoldCredential(issuer.ID, s, users[s.IssuedBy])
			}
			list = append(list, namesWhere(tenant.Sessions(u.ID), held,
				func(s *directory.Session) string { return hex.EncodeToString(s.Hash[:8]) + " of " + u.Name })...)
		}
	}
	return list
}

// pendingItems lists a user's pending invitations, approvals and join codes, which could grant access later.
func pendingItems(cluster Cluster, tenants []Tenant, u *directory.User, now int64) []Item {
	var invitations, asked, given []string
	for _, t := range tenants {
		invitations = append(invitations, namesWhere(t.Invitations(),
			func(i *directory.Invitation) bool { return i.CreatedBy == u.ID && i.ExpiresAt > now },
			func(i *directory.Invitation) string { return i.ID })...)
		approvals := slices.Collect(t.ApprovalsIn(directory.Span{}))
		waits := func(a *directory.Approval) bool { return a.State == directory.ApprovalPending && a.ExpiresAt > now }
		id := func(a *directory.Approval) string { return a.ID }
		asked = append(asked, namesWhere(approvals, func(a *directory.Approval) bool { return waits(a) && a.Requester == u.ID }, id)...)
		given = append(given, namesWhere(approvals, func(a *directory.Approval) bool {
			return waits(a) && slices.ContainsFunc(a.Decisions, func(d directory.Decision) bool { return d.User == u.ID })
		}, id)...)
	}
	codes := namesWhere(cluster.JoinInvitations(), func(i *directory.JoinInvitation) bool { return i.CreatedBy == u.ID && i.ExpiresAt > now },
		func(i *directory.JoinInvitation) string { return i.ID })
	joins := namesWhere(cluster.Joins(), func(j *directory.Join) bool {
		return j.State == directory.JoinApproved && j.DecidedBy == u.ID && j.ExpiresAt > now
	}, func(j *directory.Join) string { return j.Name + " (" + j.Node + ")" })
	return slices.Concat(
		listItem("pending invitations that the user sent", invitations, ""),
		listItem("the user's approval requests", asked, ""),
		listItem("the user's approvals of requests that are still pending", given, ""),
		listItem("join codes that the user created", codes, ""),
		listItem("the user's approvals of nodes that have not joined yet", joins, ""),
	)
}

// adminFollowUps lists the checks to make after an incident that involves an administrator, whose changes may take
// effect later. The list includes every key version that was imported or is scheduled for destruction, because key
// versions do not record who changed them. Only the audit log shows who was responsible.
func adminFollowUps(tenant Tenant) []Item {
	id := func(v *keys.Version) string { return v.ID }
	due := namesWhere(tenant.Versions(), func(v *keys.Version) bool { return v.DestroyAt != 0 && v.DestroyedAt == 0 }, id)
	imported := namesWhere(tenant.Versions(), func(v *keys.Version) bool { return v.Imported && v.State == keys.Active }, id)
	var secrets, objects []string
	for v := range tenant.SecretVersionsIn("") {
		switch {
		case v.DestroyAt == 0:
		case !v.KMIP:
			secrets = append(secrets, v.ID())
		case v.Reason != "": // only users give a reason
			objects = append(objects, v.Path)
		}
	}
	return slices.Concat(
		listItem("cancel the scheduled destruction of these key versions if this user requested it", due, "cryptoserve key cancel-destroy VERSION"),
		listItem("cancel the scheduled destruction of these secret versions if this user requested it", secrets,
			"cryptoserve secret cancel-destroy STORE/PATH"),
		listItem("recover these KMIP objects if this user destroyed them", objects, "cryptoserve kmip object recover ID"),
		listItem("rotate these imported keys if this user imported them", imported, "cryptoserve key rotate KEY"),
		textItem("review the audit log for the user's recent changes to users, roles, grants and policies", ""),
	)
}
