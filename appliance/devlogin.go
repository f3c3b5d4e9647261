package appliance

import (
	"context"
	"os"
	"strings"

	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/password"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/atomicfile"
)

// Files with the credentials of the development user.
const (
	devPasswordFile = "owner.password"
	devSessionFile  = "owner.token"
)

// ensureDevPassword gives the development user a random password and writes it to devPasswordFile. It does nothing if
// the user already has a login credential, as an owner from a production setup always does. Only the node that created
// the cluster sets the password, so nodes that start together cannot overwrite each other's password.
//
// It does not create a separate user for the password, because a second operator would make joins and restores require
// two approvers.
func (n *node) ensureDevPassword(ctx context.Context, owner *entity.User) error {
	if !n.dev || n.identity.Joined || owner.HasCredential() {
		return nil
	}
	mode, err := n.cfg.FIPS.EffectiveMode()
	if err != nil {
		return err
	}
	plain := server.Readable()
	hash, err := password.Hash(ctx, mode.Choose(algs.Argon2id), []byte(plain), nil)
	if err != nil {
		return err
	}
	// Write the file before committing the password. If the commit is then interrupted, the user still has no password
	// and the next start generates another one.
	if err := atomicfile.Replace(n.cfg.Dir().Path(devPasswordFile), []byte(plain+"\n")); err != nil {
		return err
	}
	set := command.SetPassword{Tenant: owner.Tenant, User: owner.ID, Password: hash}
	// Setting a password revokes the user's sessions. Keep the session from the previous start, because a client may
	// still be using it.
	if previous, err := os.ReadFile(n.cfg.Dir().Path(devSessionFile)); err == nil {
		set.Keep, _ = auth.HashSession(strings.TrimSpace(string(previous)))
	}
	if _, err := n.cluster.Propose(ctx, set); err != nil {
		return err
	}
	record := localRecord()
	record.Action, record.Tenant, record.Resource = string(rbac.ResetPassword), owner.Tenant, owner.ID
	record.Result, record.Administrative = audit.Success, true
	_, err = n.audit.Append(&record)
	return err
}
