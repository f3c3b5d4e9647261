package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

var notInteractive = rejection(fault.Forbidden,
	"a service user cannot log in, have a password or passkey, or act as an approver")

// createServiceUser adds a service user. Its creator is recorded as if they knew its password, so that dual control
// treats the service user's requests as the creator's own.
func createServiceUser(txn *memdb.Txn, c command.CreateServiceUser) command.Outcome {
	u := c.User
	switch {
	case userOf(txn, u.Tenant, c.By) == nil:
		return userNotFound
	case u.HasCredential() || u.PasswordBy != "":
		return notInteractive
	}

	u.Service = true
	u.Controls = controlBy(txn, c.By, u.ID, false)
	return addUser(txn, &u)
}

// issueCredential adds a credential to a service user. The issuer stays in the user's Controls after the credential is
// revoked, because requests, invitations and accounts that were created with the credential outlive it.
func issueCredential(txn *memdb.Txn, c command.IssueCredential) command.Outcome {
	s := c.Credential
	u := userOf(txn, s.Tenant, s.User)
	switch {
	case u == nil || userOf(txn, s.Tenant, s.IssuedBy) == nil:
		return userNotFound
	case !u.Service || !maySignIn(txn, u):
		return rejection(fault.Conflict, "only an enabled service user can be issued a credential")
	case s.IssuedBy == u.ID || s.Passkey != "" || len(s.Label) > entity.CredentialLabelMax:
		return rejection(fault.Malformed, "the credential is invalid")
	}

	valid := 0
	for _, old := range all[entity.Session](txn, tableSessions, indexOwner, u.ID) {
		if old.ExpiresAt >= s.CreatedAt {
			valid++
		}
	}
	if valid >= entity.CredentialsMax {
		return rejection(fault.Conflict, "the service user has the maximum number of credentials; revoke one first")
	}

	if out := addSession(txn, &s); out.Refused != 0 {
		return out
	}
	return replace(txn, tableUsers, u, func(n *entity.User) {
		n.Controls = entity.AddControls(u.Controls, controlBy(txn, s.IssuedBy, u.ID, false))
	})
}

// revokeCredential revokes one credential. The service user's pending requests stay, so that routine rotation does not
// cancel them.
func revokeCredential(txn *memdb.Txn, c command.RevokeCredential) command.Outcome {
	s := first[entity.Session](txn, tableSessions, indexID, string(c.Hash[:]))
	if s == nil || !s.IsCredential() || s.Tenant != c.Tenant || s.User != c.User {
		return rejection(fault.NotFound, "credential not found")
	}

	drop(txn, tableSessions, s)
	return accepted
}
