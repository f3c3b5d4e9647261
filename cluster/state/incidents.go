package state

import (
	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// maxRevoked is the maximum number of unexpired access tokens that can be revoked individually for one application.
const maxRevoked = 1000

func revokeAccess(txn *memdb.Txn, c command.RevokeAccess) command.Outcome {
	t := c.Token
	switch {
	case applicationOf(txn, t.Tenant, t.Application) == nil:
		return applicationNotFound
	case t.Token == [32]byte{} || t.ExpiresAt > c.At+directory.MaxAccessTokenLifetime:
		return rejection(fault.Malformed, "the access token that is to end is not valid")
	case t.ExpiresAt <= c.At || first[directory.RevokedToken](txn, tableRevoked, indexID, string(t.Token[:])) != nil:
		return accepted
	}
	var ended []*directory.RevokedToken
	before := all[directory.RevokedToken](txn, tableRevoked, indexOwner, t.Application)
	for _, old := range before {
		if old.ExpiresAt <= c.At {
			ended = append(ended, old)
		}
	}
	if len(before)-len(ended) >= maxRevoked {
		return rejection(fault.RateLimited, "too many access tokens of the application were ended one by one: end all of them at once")
	}
	for _, old := range ended {
		drop(txn, tableRevoked, old)
	}
	put(txn, tableRevoked, &t)
	return accepted
}

func containApplication(txn *memdb.Txn, c command.ContainApplication) command.Outcome {
	out := revokeApplicationTokens(txn, command.RevokeApplicationTokens{
		Tenant: c.Tenant, Application: c.Application, NotBefore: c.NotBefore,
	})
	if out.Refused != 0 || !c.Disable {
		return out
	}
	return setApplicationStatus(txn, command.SetApplicationStatus{
		Tenant: c.Tenant, Application: c.Application, Status: directory.Disabled,
	})
}

func containUser(txn *memdb.Txn, c command.ContainPerson) command.Outcome {
	u := userOf(txn, c.Tenant, c.User)
	heir := userOf(txn, c.Tenant, c.Heir)
	switch {
	case u == nil:
		return userNotFound
	case c.Heir != "" && (heir == nil || heir.Status != directory.Enabled || heir.ID == u.ID):
		return rejection(fault.Conflict, "who is to have the applications is no enabled user, or the same person")
	case c.NotBefore < 0:
		return rejection(fault.Malformed, "the revocation has no valid time")
	}
	if c.RecoveredAt != 0 {
		if u.Recovered(c.RecoveredAt) == 0 {
			return rejection(fault.Conflict, "the user did not come in by a recovery of access in the last week")
		}
	} else if out := checkLastRoleHolder(txn, u); out.Refused != 0 { // the user loses all credentials below
		return out
	}
	owned := applicationsOf(txn, u)
	for _, a := range owned {
		if heir != nil && first[directory.Application](txn, tableApplications, indexOwner, heir.ID, a.Tenant, a.Name, a.Environment) != nil {
			return rejection(fault.Conflict, "who is to have the applications has one with the same name and environment: rename or delete it first")
		}
	}
	for _, a := range owned {
		next := *a
		if c.NotBefore > 0 {
			next.NotBefore, next.ClientKeys = max(a.NotBefore, c.NotBefore), nil
			next.Contained = outdatePlans(txn)
			revokeFamiliesAt(txn, a.ID, c.NotBefore)
			dropBindings(txn, a)
			dropTokens(txn, a)
		}
		if heir != nil {
			next.CreatedBy = heir.ID
		}
		recount(txn, tableApplications, a, &next)
	}
	if c.NotBefore > 0 {
		removeClientKeysAddedBy(txn, u)
		dropTokensIssuedBy(txn, u)
		dropBindingsCreatedBy(txn, u)
		revokeIssuerKeysSetBy(txn, u)
	}
	changeUser(txn, u, func(n *directory.User) {
		n.Password, n.PasswordBy, n.Passkeys = "", "", nil
		if n.Rekeyed = newStamp(txn); c.NotBefore > 0 || c.Left {
			n.Contained = outdatePlans(txn)
		}
		if c.Left {
			n.Status = directory.Disabled
		}
	})
	revokeSessions(txn, u.ID, [32]byte{})
	revokeCredentialsIssuedBy(txn, u)
	return accepted
}

// applicationsOf returns the applications that a user created.
func applicationsOf(txn *memdb.Txn, u *directory.User) []*directory.Application {
	return all[directory.Application](txn, tableApplications, indexOwner+"_prefix", u.ID, u.Tenant)
}

func containNode(txn *memdb.Txn, c command.ContainNode) command.Outcome {
	m := first[directory.Member](txn, tableMembers, indexID, c.Member)
	if m == nil {
		return memberNotFound
	}
	if m.Status == directory.MemberActive { // an already removed node still needs the cleanup below
		if out := removeMember(txn, command.RemoveMember{ID: c.Member, At: c.At}); out.Refused != 0 {
			return out
		}
	}
	dropWhere(txn, tableSessions, func(s *directory.Session) bool { return s.Hash != c.Keep }, indexID)
	dropDevices(txn, func(*directory.Device) bool { return true })
	dropAll(txn, tableJoinCodes, indexID)
	for _, j := range all[directory.Join](txn, tableJoins, indexID) {
		if isJoinOpen(j) {
			denyJoin(txn, j)
		}
	}
	dropAll(txn, tableInvitations, indexID)
	return accepted
}

// denyJoin denies a pending or approved join request.
func denyJoin(txn *memdb.Txn, j *directory.Join) {
	replace(txn, tableJoins, j, func(n *directory.Join) { n.State, n.Transfer = directory.JoinDenied, nil })
}
