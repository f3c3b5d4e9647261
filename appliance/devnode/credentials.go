package devnode

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/credentials"
	"cryptoserve/api/server"
	"cryptoserve/api/server/auth"
	"cryptoserve/appliance/internal/unattended"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/users"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/usecase"
)

// Files with the credentials of the demo application and the owner.
const (
	credentialFile = "app.json"
	passwordFile   = "owner.password"
	sessionFile    = "owner.token"
)

// WriteCredentials writes the CA certificate (ca.pem), the demo application's credential file (app.json) and tokens
// (app.token and app.refresh), and the owner's session token (owner.token). It also writes owner.password if the owner
// has no password yet.
func WriteCredentials(ctx context.Context, n *unattended.Node) error {
	view := n.View()
	record := view.TenantNamed(n.TenantName)
	if record == nil {
		return errors.New("development tenant not found: " + n.TenantName)
	}
	tenant := view.Tenant(record.ID)
	a := slices.IndexFunc(tenant.Applications(),
		func(a *entity.Application) bool { return a.Name == demoApplication })
	u := slices.IndexFunc(tenant.Users(), func(u *entity.User) bool { return u.Name == ownerName })
	if a < 0 || u < 0 {
		return errors.New("development application " + demoApplication + " or user " + ownerName + " not found; " +
			"use 'cryptoserved serve --config FILE' for this data directory")
	}
	app, owner := tenant.Applications()[a], tenant.Users()[u]
	call := n.Engine.Admission.ApplianceCall("dev-start", record.ID)

	files := map[string][]byte{"ca.pem": n.CA}
	switch access, _, err := n.Issuer.IssueAccess(ctx, app); {
	case errors.Is(err, unattended.ErrMissingMasterKey):
		// Start anyway, so that the owner can restore or abandon the missing master key.
		n.Log.Warn("app.token not renewed: application key depends on a missing master key", "error", err)
	case err != nil:
		return fmt.Errorf("access token: %w", err)
	default:
		refresh, _, err := n.Issuer.StartRefresh(ctx, call, app)
		if err != nil {
			return fmt.Errorf("refresh token: %w", err)
		}
		files["app.token"], files["app.refresh"] = []byte(access), []byte(refresh)
		if files[credentialFile], err = encodeCredentials(ctx, n, call, app); err != nil {
			return fmt.Errorf("credential file: %w", err)
		}
	}
	if err := ensurePassword(ctx, n, owner); err != nil {
		return fmt.Errorf("owner password: %w", err)
	}
	session, hash := auth.NewSessionToken()
	now := time.Now()
	err := n.Engine.Users.StartSession(ctx, call, entity.Session{
		Hash: hash, User: owner.ID, Tenant: owner.Tenant, CreatedAt: now.UnixMilli(),
		ExpiresAt: now.Add(sessionLifetime).UnixMilli(),
	})
	if err != nil {
		return fmt.Errorf("owner session: %w", err)
	}
	files[sessionFile] = []byte(session)
	for name, data := range files {
		if err := atomicfile.Replace(n.Dir.Path(name), append(bytes.TrimSpace(data), '\n')); err != nil {
			return err
		}
	}
	return nil
}

// encodeCredentials returns the content of the demo application's credential file.
func encodeCredentials(
	ctx context.Context, n *unattended.Node, call *usecase.Call, app *entity.Application,
) ([]byte, error) {
	file := credentials.App{
		AppID: app.ID, AppName: app.Name, Environment: app.Environment, Server: "https://" + n.Address,
		CA: string(n.CA), Servers: n.Engine.Applications.ServerURLs(n.ServiceURL),
	}
	var keyID string
	switch key, err := clientKey(ctx, n, call, app); {
	case fault.Of(err) == fault.Conflict:
		n.Log.Warn(credentialFile+" has no client key", "error", err)
	case err != nil:
		return nil, err
	default:
		file.ClientKey, keyID = key, key.ID
	}
	tokens, err := n.Issuer.Issue(ctx, call, app, keyID)
	if err != nil {
		return nil, err
	}
	file.AccessToken, file.RefreshToken = tokens.Access, tokens.Refresh
	var content bytes.Buffer
	err = credentials.Encode(&content, file)
	return content.Bytes(), err
}

// clientKey returns the client key of the previous start if it is still registered. Otherwise it registers a new one.
func clientKey(
	ctx context.Context, n *unattended.Node, call *usecase.Call, app *entity.Application,
) (*credentials.ClientKey, error) {
	if old, err := credentials.LoadApp(n.Dir.Path(credentialFile)); err == nil && old.ClientKey != nil &&
		len(old.ClientKey.PrivateKey) == ed25519.SeedSize && app.ClientKey(old.ClientKey.ID) != nil {
		return old.ClientKey, nil
	}
	key, public, err := credentials.GenerateClientKey()
	if err != nil {
		return nil, err
	}
	key.ID, key.Application, key.Tenant = entity.ClientKeyID(public), app.ID, app.Tenant
	spec := applications.ClientKeySpec{PublicKey: public, Name: "cryptoserved dev"}
	_, err = n.Engine.Applications.AddClientKey(ctx, call, app.ID, spec)
	return key, err
}

// ensurePassword gives the development user a random password and writes it to passwordFile. It does nothing if
// the user already has a login credential, as an owner from a production setup always does. Only the node that created
// the cluster sets the password, so nodes that start together cannot overwrite each other's password.
//
// It does not create a separate user for the password, because a second operator would make joins and restores require
// two approvers.
func ensurePassword(ctx context.Context, n *unattended.Node, owner *entity.User) error {
	if n.Joined || owner.HasCredential() {
		return nil
	}
	plain := server.Readable()
	hash, err := users.HashPassword(ctx, []byte(plain))
	if err != nil {
		return err
	}
	// Write the file before committing the password. If the commit is then interrupted, the user still has no password
	// and the next start generates another one.
	if err := atomicfile.Replace(n.Dir.Path(passwordFile), []byte(plain+"\n")); err != nil {
		return err
	}
	set := command.SetPassword{Tenant: owner.Tenant, User: owner.ID, Password: hash}
	// Setting a password revokes the user's sessions. Keep the session from the previous start, because a client may
	// still be using it.
	if previous, err := os.ReadFile(n.Dir.Path(sessionFile)); err == nil {
		set.Keep, _ = auth.HashSession(strings.TrimSpace(string(previous)))
	}
	return n.SetPassword(ctx, set)
}
