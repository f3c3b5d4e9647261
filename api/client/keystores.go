package client

import (
	"context"
	"net/url"

	"cryptoserve/api/wire"
)

// KeyStores lists the key stores that a tenant may use, with their state on the responding node. An empty tenant
// selects the caller's; only operators may name another.
func (c *Client) KeyStores(ctx context.Context, tenant string) (wire.KeyStores, error) {
	return get[wire.KeyStores](ctx, c, forTenant(apiPath("key-stores"), tenant))
}

// DiscoverKeys lists the key pairs in a key store. The tenant argument is the same as for KeyStores.
func (c *Client) DiscoverKeys(ctx context.Context, store, tenant string) (wire.StoreKeys, error) {
	return get[wire.StoreKeys](ctx, c, forTenant(apiPath("key-stores", store, "keys"), tenant))
}

func forTenant(to endpoint, tenant string) endpoint {
	if tenant != "" {
		to.path += "?tenant=" + url.QueryEscape(tenant)
	}
	return to
}

// AdoptionTarget returns the target with which PlanAct previews an AdoptKey request as the operation key.adopt.
func AdoptionTarget(req wire.AdoptKeyRequest) string {
	target := req.Store + "/" + req.URI
	if req.URI == "" {
		target += "pkcs11:object=" + url.PathEscape(req.Label)
	}
	if req.Tenant != "" {
		target = req.Tenant + "/" + target
	}
	return target
}
