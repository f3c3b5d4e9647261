package appliance

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"cryptoserve/api/server/auth"
	"cryptoserve/appliance/config"
	"cryptoserve/engine/applications"
	"cryptoserve/engine/authn"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/usecase"
	"cryptoserve/hsm"
)

// Names and limits that 'dev --vault' uses.
const (
	devVaultApplication = "vault"
	devVaultStore       = "secret"
	devVaultTokenFile   = "vault.token"
	devVaultKeys        = 100_000
)

// enableDevVault enables the Vault-compatible API with the default transit mount, in addition to any configured ones.
func enableDevVault(c *config.VaultConfig) {
	c.Enabled = true
	if !slices.Contains(c.Mounts(), config.DefaultTransitMount) {
		c.TransitMounts = append(slices.Clip(c.TransitMounts), config.DefaultTransitMount)
	}
}

// writeDevVaultToken creates the secret store and the application of 'dev --vault' if they are missing, and writes a
// token that does not expire. The token of an earlier start is kept while it is valid, because clients have copies.
func (n *node) writeDevVaultToken(ctx context.Context) error {
	tenant := n.cluster.View().TenantNamed(initialTenant) // writeDevCredentials has found it
	call := func() *usecase.Call { return n.engine.Admission.ApplianceCall("dev-start", tenant.ID) }
	records := n.cluster.View().Tenant(tenant.ID)
	if records.SecretStore(devVaultStore) == nil {
		if _, err := n.engine.Secrets.CreateSecretStore(ctx, call(), devVaultStore); err != nil {
			return err
		}
	}
	var app *entity.Application
	for _, a := range records.Applications() {
		if a.Name == devVaultApplication {
			app = a
		}
	}
	if app == nil {
		var err error
		app, err = n.engine.Applications.CreateApplication(ctx, call(), applications.ApplicationSpec{
			Name: devVaultApplication, Team: "default", Environment: "development",
			PrefixGrants: []entity.PrefixGrant{{Encrypt: true, Decrypt: true, Manage: true, MaxKeys: devVaultKeys}},
			SecretGrants: []entity.SecretGrant{{Store: devVaultStore, Path: "*", Read: true, Write: true}},
		})
		if err != nil {
			return err
		}
	}
	path := n.cfg.Dir().Path(devVaultTokenFile)
	if old, err := os.ReadFile(path); err == nil {
		if s, err := n.verifier.Verify(strings.TrimSpace(string(old))); err == nil && s.ID == app.ID {
			return nil
		}
	}
	token, hash := auth.NewOpaqueToken()
	spec := authn.OpaqueTokenSpec{Name: "cryptoserved dev", Hash: hash}
	if _, err := n.engine.Authn.IssueOpaqueToken(ctx, call(), app.ID, spec); err != nil {
		return err
	}
	return atomicfile.Replace(path, []byte(token+"\n"))
}

// needsOwner reports whether the cause of an error is the cluster's state, such as a disabled application or an upgrade
// that is not finalized. The node must start anyway, so that the owner can fix it.
func needsOwner(err error) bool {
	kind := fault.Of(err)
	return kind == fault.Conflict || kind == fault.Forbidden || kind == fault.KeyState || errors.Is(err, hsm.ErrNoGeneration)
}
