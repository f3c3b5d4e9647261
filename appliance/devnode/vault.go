package devnode

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"cryptoserve/api/server/auth"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/unattended"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/usecase"
)

// Names that 'dev --vault' uses.
const (
	vaultApplication = "vault"
	vaultStore       = "secret"
	vaultTokenFile   = "vault.token"
	signingContext   = "general"
)

// enableVault enables the Vault-compatible API with the default transit mount, in addition to any configured ones.
func enableVault(c *config.VaultConfig) {
	c.Enabled = true
	if !slices.Contains(c.Mounts(), config.DefaultTransitMount) {
		c.TransitMounts = append(slices.Clip(c.TransitMounts), config.DefaultTransitMount)
	}
}

// writeVaultToken creates the secret store and the application of 'dev --vault' if they are missing, and writes a
// token that does not expire. The token of an earlier start is kept while it is valid, because clients have copies.
func writeVaultToken(ctx context.Context, n *unattended.Node) error {
	tenant := n.View().TenantNamed(n.TenantName) // WriteCredentials has found it
	call := func() *usecase.Call { return n.Engine.Admission.ApplianceCall("dev-start", tenant.ID) }
	records := n.View().Tenant(tenant.ID)
	if records.SecretStore(vaultStore) == nil {
		if _, err := n.Engine.Secrets.CreateSecretStore(ctx, call(), vaultStore); err != nil {
			return err
		}
	}
	app := applicationNamed(records, vaultApplication)
	if app == nil {
		var signing []entity.SigningGrant
		if records.Context(signingContext) != nil {
			signing = []entity.SigningGrant{{Context: signingContext, MaxKeys: maxKeys}}
		}
		var err error
		app, err = n.Engine.Applications.CreateApplication(ctx, call(), applications.ApplicationSpec{
			Name: vaultApplication, Team: "default", Environment: "development", SigningGrants: signing,
			PrefixGrants: []entity.PrefixGrant{{Encrypt: true, Decrypt: true, Manage: true, MaxKeys: maxKeys}},
			SecretGrants: []entity.SecretGrant{{Store: vaultStore, Path: "*", Read: true, Write: true}},
		})
		if err != nil {
			return err
		}
	}
	path := n.Dir.Path(vaultTokenFile)
	if old, err := os.ReadFile(path); err == nil {
		if s, err := n.Verifier.Verify(strings.TrimSpace(string(old))); err == nil && s.ID == app.ID {
			return nil
		}
	}
	token, hash := auth.NewOpaqueToken()
	spec := authn.OpaqueTokenSpec{Name: "cryptoserved dev", Hash: hash}
	if _, err := n.Engine.Authn.IssueOpaqueToken(ctx, call(), app.ID, spec); err != nil {
		return err
	}
	return atomicfile.Replace(path, []byte(token+"\n"))
}

// needsOwner reports whether the cause of an error is the cluster's state, such as a disabled application. The node
// must start anyway, so that the owner can fix it.
func needsOwner(err error) bool {
	kind := fault.Of(err)
	return kind == fault.Conflict || kind == fault.Forbidden || kind == fault.KeyState ||
		errors.Is(err, unattended.ErrMissingMasterKey)
}
