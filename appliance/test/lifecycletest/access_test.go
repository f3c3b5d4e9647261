//go:build lifecycle

package lifecycletest

import (
	"errors"
	"fmt"
	"net/http"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// credential is an application with an opaque token, or a user with a password and a session.
type credential struct {
	name, tenant   string
	owner, tokenID string // the IDs of the application or user, and of the opaque token
	token          string
	revocation     *revocation // how the test revokes it
	revoked        bool
	rolledBack     bool // a restore has disabled its owner, who is newer than the backup
}

// revocation is a way to revoke a credential.
type revocation struct {
	name   string
	ofUser bool
	revoke func(*world, *client.Client, *credential) error
}

var revocations = []*revocation{
	{"delete the application", false, func(w *world, api *client.Client, c *credential) error {
		return api.DeleteApplication(w.ctx, c.owner)
	}},
	{"disable the user", true, func(w *world, api *client.Client, c *credential) error {
		return errOf(api.DisableUser(w.ctx, c.owner))
	}},
	{"revoke the token", false, func(w *world, api *client.Client, c *credential) error {
		return api.RevokeOpaqueToken(w.ctx, c.owner, c.tokenID)
	}},
	{"disable the application", false, func(w *world, api *client.Client, c *credential) error {
		return errOf(api.DisableApplication(w.ctx, c.owner))
	}},
	{"delete the user", true, func(w *world, api *client.Client, c *credential) error {
		return api.DeleteUser(w.ctx, c.owner)
	}},
	{"revoke all tokens", false, func(w *world, api *client.Client, c *credential) error {
		return api.RevokeTokens(w.ctx, c.owner)
	}},
}

// revokeAccess revokes the oldest credential, which most backups contain, and issues another one.
func revokeAccess(w *world) {
	c := find(w.model.credentials, func(c *credential) bool { return !c.revoked })
	w.note("%s of %s", c.revocation.name, c.name)
	w.admin(c.tenant, c.revocation.name, func(api *client.Client) error {
		return ignore(c.revocation.revoke(w, api, c), "not-found")
	})
	c.revoked = true
	w.issueCredential()
}

// issueCredential adds a credential. The revocations take turns, and each scenario starts with a different one.
func (w *world) issueCredential() {
	c := &credential{tenant: pick(w, tenants), revocation: revocations[(w.seed+len(w.model.credentials))%len(revocations)]}
	w.admin(c.tenant, "issue a credential", func(api *client.Client) error {
		c.name = w.uniqueName("holder")
		if c.revocation.ofUser {
			user, err := api.CreateUser(w.ctx, wire.CreateUserRequest{Name: c.name, Password: password, Roles: []string{"viewer"}})
			c.owner = user.ID
			return err
		}
		created, err := api.CreateApplication(w.ctx, wire.CreateApplicationRequest{
			Name: c.name, SecretGrants: []wire.SecretGrant{{Store: secretStore, Path: secretPath, Read: true}},
		})
		if err != nil {
			return err
		}
		issued, err := api.IssueOpaqueToken(w.ctx, created.Application.ID, wire.IssueOpaqueTokenRequest{})
		c.owner, c.tokenID, c.token = created.Application.ID, issued.ID, issued.Token
		return err
	})
	w.note("issued %s in %s", c.name, c.tenant)
	w.model.credentials = append(w.model.credentials, c)
}

// checkCredentials verifies that a node accepts exactly the credentials that are neither revoked nor rolled back.
func (w *world) checkCredentials(n *node) error {
	for _, c := range w.model.credentials {
		valid, use := !c.revoked && !c.rolledBack, w.useToken
		if c.revocation.ofUser {
			use = w.useAccount
		}
		switch accepted, err := use(n, c, valid); {
		case err != nil:
			return fmt.Errorf("use %s: %w", c.name, err)
		case accepted != valid:
			return fmt.Errorf("%s is accepted: %t; revoked: %t (%s), rolled back: %t",
				c.name, accepted, c.revoked, c.revocation.name, c.rolledBack)
		}
	}
	return nil
}

func (w *world) useToken(n *node, c *credential, _ bool) (accepted bool, err error) {
	_, err = w.vaultAs(n, c.token, "auth/token/lookup-self", nil)
	if rejection, ok := errors.AsType[*client.Error](err); ok && rejection.Status == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}

// useAccount tries a user's session. A valid user logs in again if a site restore or a clock jump has invalidated it.
// For other users it reads the status, because failed logins are slow and lock the account.
func (w *world) useAccount(n *node, c *credential, valid bool) (accepted bool, err error) {
	if c.token != "" {
		if _, err = n.client.WithToken(client.StaticToken(c.token)).Contexts(w.ctx); !hasCode(err, "unauthenticated") {
			return err == nil, err
		}
	}
	if valid {
		session, err := n.client.Login(w.ctx, wire.LoginRequest{Tenant: c.tenant, Username: c.name, Password: password})
		c.token = session.Token
		return err == nil, err
	}
	err = w.withSession(n, c.tenant, func(api *client.Client) error {
		user, err := api.User(w.ctx, c.owner)
		accepted = user.Status == "active"
		return ignore(err, "not-found")
	})
	return accepted, err
}

// restoreCredentials adds the lost credentials, keeps the revocations of both states, and rolls back the credentials that
// are newer than the backup. Only a backup of the same site undoes a rollback.
func (m *model) restoreCredentials(b *model, sameSite bool) {
	for _, c := range m.credentials {
		newer := find(b.credentials, func(old *credential) bool { return old.name == c.name }) == nil
		c.rolledBack = newer || c.rolledBack && !sameSite
	}
	for _, old := range cloneAll(b.credentials) {
		if c := find(m.credentials, func(c *credential) bool { return c.name == old.name }); c != nil {
			c.revoked, c.rolledBack = c.revoked || old.revoked, c.rolledBack || old.rolledBack
		} else {
			m.credentials = append(m.credentials, old)
		}
	}
}
