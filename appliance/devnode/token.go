package devnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/server/auth"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/unattended"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/service/authn"
	"cryptoserve/engine/usecase"
)

// Names of the application that the chosen token authenticates, and of the stored token that it stands for.
const (
	tokenApplication = "dev-token"
	storedTokenName  = "chosen token"
)

// CheckToken returns an error if the chosen token is malformed or could reach another cluster.
func (o Options) CheckToken() error {
	_, wellFormed := auth.HashOpaqueToken(o.Token)
	switch {
	case o.Token == "":
		return nil
	case o.Join != "":
		return errors.New("a chosen token would give access to the cluster of --join; omit --token and CRYPTOSERVE_DEV_TOKEN")
	case !wellFormed || !strings.HasPrefix(o.Token, auth.OpaquePrefix):
		return errors.New("the token in --token or CRYPTOSERVE_DEV_TOKEN must be " + auth.OpaquePrefix + " followed by " +
			"32 bytes in unpadded base64url; use any 42 letters or digits, and then a 0")
	default:
		return nil
	}
}

// checkDirectory keeps the chosen token away from a cluster that 'dev' did not create.
func (o Options) checkDirectory(id *datadir.Identity) error {
	if o.Token == "" || id.Development {
		return nil
	}
	return fmt.Errorf("a chosen token requires a cluster that 'cryptoserved dev' created, and %s is not marked as one; "+
		"use a new directory, or omit --token and CRYPTOSERVE_DEV_TOKEN", o.Dir)
}

// acceptToken makes this process accept the chosen token, in place of a stored token whose secret is discarded.
func acceptToken(ctx context.Context, n *unattended.Node, owner *client.Client, chosen string) error {
	tenant := n.View().TenantNamed(n.TenantName) // WriteCredentials has found it
	call := func() *usecase.Call { return n.Engine.Admission.ApplianceCall("dev-start", tenant.ID) }
	records := n.View().Tenant(tenant.ID)
	spec := tokenApplicationSpec(records)

	var err error
	app := applicationNamed(records, tokenApplication)
	if app == nil {
		app, err = n.Engine.Applications.CreateApplication(ctx, call(), spec)
	} else {
		err = resetGrants(ctx, owner, app, &spec)
	}
	if err != nil {
		return err
	}

	_, stored := auth.NewOpaqueToken()
	_, err = n.Engine.Authn.IssueOpaqueToken(ctx, call(), app.ID, authn.OpaqueTokenSpec{Name: storedTokenName, Hash: stored})
	if err != nil {
		return err
	}

	alias, _ := auth.HashOpaqueToken(chosen) // CheckToken has accepted it
	n.AliasToken(alias, stored)
	return nil
}

// tokenApplicationSpec grants every context, including later ones. Secret and signing grants have no wildcard, so they
// name the stores and contexts that exist, up to the limit of an application.
func tokenApplicationSpec(records usecase.TenantView) applications.ApplicationSpec {
	spec := applications.ApplicationSpec{
		Name: tokenApplication, Team: "default", Environment: "development", Keyless: true,
		PrefixGrants: []entity.PrefixGrant{{Encrypt: true, Decrypt: true, Manage: true, MaxKeys: maxKeys}},
	}
	for store := range records.SecretStoresIn(entity.Span{}) {
		if !store.KMIP && len(spec.SecretGrants) < entity.MaxPatternGrants {
			spec.SecretGrants = append(spec.SecretGrants, entity.SecretGrant{Store: store.Name, Path: "*", Read: true, Write: true})
		}
	}
	for _, c := range records.Contexts() {
		if entity.ValidContextName(c.Name) && len(spec.SigningGrants) < entity.MaxPatternGrants {
			spec.SigningGrants = append(spec.SigningGrants, entity.SigningGrant{Context: c.Name, MaxKeys: maxKeys})
		}
	}
	return spec
}

// resetGrants grants what was created since an earlier start, whatever has changed the application meanwhile.
func resetGrants(ctx context.Context, owner *client.Client, app *entity.Application, spec *applications.ApplicationSpec) error {
	prefixes := []wire.PrefixGrant{
		{Pattern: "*", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: maxKeys, Budget: &wire.GrantBudget{}},
	}
	secrets := []wire.SecretGrant{}
	for _, g := range spec.SecretGrants {
		secrets = append(secrets, wire.SecretGrant(g))
	}
	signing := []wire.SigningGrant{}
	for _, g := range spec.SigningGrants {
		signing = append(signing, wire.SigningGrant(g))
	}

	current, err := owner.Application(ctx, app.ID)
	if err != nil {
		return err
	}

	_, err = owner.ChangeApplication(ctx, app.ID, wire.ChangeApplicationRequest{
		Team: app.Team, Description: app.Description, Grants: []wire.Grant{}, Revision: current.Revision,
		PrefixGrants: &prefixes, SecretGrants: &secrets, SigningGrants: &signing,
	})
	return err
}

// revokeStoredTokens revokes what stood for the chosen token in earlier starts, and with it the child tokens. Only the
// node that created the cluster accepts a chosen token.
func revokeStoredTokens(ctx context.Context, n *unattended.Node) error {
	tenant := n.View().TenantNamed(n.TenantName) // WriteCredentials has found it
	records := n.View().Tenant(tenant.ID)
	app := applicationNamed(records, tokenApplication)
	if app == nil || n.Joined {
		return nil
	}

	for _, token := range slices.Collect(records.OpaqueTokensIn(app.ID, entity.Span{})) {
		if token.Kind != entity.TokenIssued || token.Name != storedTokenName {
			continue
		}
		call := n.Engine.Admission.ApplianceCall("dev-start", tenant.ID)
		if err := n.Engine.Authn.RevokeToken(ctx, call, authn.Revocation{Opaque: token.Hash}); err != nil {
			return err
		}
	}
	return nil
}

// applicationNamed returns nil if the tenant has no application of that name.
func applicationNamed(records usecase.TenantView, name string) *entity.Application {
	for _, app := range records.Applications() {
		if app.Name == name {
			return app
		}
	}
	return nil
}
