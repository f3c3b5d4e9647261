package server

import (
	"encoding/hex"
	"errors"
	"net/url"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/namedkeys"
)

const (
	storesPath    = "/api/v1/key-stores"
	adoptionsPath = "/api/v1/key-adoptions"
)

func keyStoreRoutes(l Limits) []route {
	discover := listRoute(l, storesPath+"/:store/keys", rbac.DiscoverKeys, (*Server).discoverKeys)
	discover.timeout = l.KeyTimeout // reads every key pair in the store
	return []route{
		listRoute(l, storesPath, rbac.ListStores, (*Server).listKeyStores),
		discover,
		keygenRoute(l, adoptionsPath, rbac.AdoptKey, withBody((*Server).adoptKey)),
	}
}

// parseTenantQuery parses a query that is empty or tenant=NAME.
func parseTenantQuery(x *exchange) (string, error) {
	if x.r.URL.RawQuery == "" {
		return "", nil
	}
	values, err := url.ParseQuery(x.r.URL.RawQuery)
	if err != nil || len(values) != 1 || len(values["tenant"]) != 1 {
		return "", invalidQuery("a single tenant=NAME parameter")
	}
	return values.Get("tenant"), nil
}

func (s *Server) listKeyStores(x *exchange) error {
	tenant, err := parseTenantQuery(x)
	if err != nil {
		return err
	}
	list, err := s.config.Engine.HSMKeys.Stores(x.r.Context(), &x.call, tenant)
	if err != nil {
		return err
	}
	resp := wire.KeyStores{Stores: make([]wire.KeyStore, 0, len(list))}
	for _, store := range list {
		one := wire.KeyStore{Name: store.Name, State: "available"}
		if store.Err != nil {
			one.State, one.Problem = "unavailable", "see the node's log"
			// Only the detail is meant for callers; the wrapped error may contain file paths.
			if known, ok := errors.AsType[*fault.Error](store.Err); ok && known.Detail != "" {
				one.Problem = known.Detail
			}
		}
		resp.Stores = append(resp.Stores, one)
	}
	return x.respond(resp)
}

func (s *Server) discoverKeys(x *exchange) error {
	tenant, err := parseTenantQuery(x)
	if err != nil {
		return err
	}
	list, err := s.config.Engine.HSMKeys.DiscoverKeys(x.r.Context(), &x.call, tenant, x.params.ByName("store"))
	if err != nil {
		return err
	}
	resp := wire.StoreKeys{Keys: make([]wire.StoreKey, 0, len(list))}
	for i := range list {
		k := &list[i]
		one := wire.StoreKey{
			Label: k.Label, ID: hex.EncodeToString(k.ID), URI: k.URI, Type: k.Type, Algorithms: []string{},
			Fingerprint: keys.Fingerprint(k.Public), Extractable: k.Extractable, Local: k.Local,
			AdoptedAs: k.AdoptedAs, Problem: k.Problem,
		}
		for _, name := range k.Algorithms {
			one.Algorithms = append(one.Algorithms, string(name))
		}
		resp.Keys = append(resp.Keys, one)
	}
	return x.respond(resp)
}

func (s *Server) adoptKey(x *exchange, in *wire.AdoptKeyRequest) error {
	done, err := s.config.Engine.NamedKeys.AdoptKey(x.r.Context(), &x.call, namedkeys.AdoptSpec{
		Tenant: in.Tenant, Name: in.Name, Context: in.Context, Description: in.Description, Algorithm: in.Algorithm,
		Store: in.Store, URI: in.URI, Label: in.Label, Reason: in.Reason, Plan: x.r.Header.Get(wire.PlanHeader),
	})
	if err == nil && done.Approval != nil {
		return x.respondPendingApproval(done.Approval)
	}
	return x.respondCreatedKey(&done.Key, err)
}

// wireAdopted returns the location of an adopted version, or nil for any other version.
func wireAdopted(v *keys.Version) *wire.AdoptedKey {
	k, ok := keys.ParseAdopted(v.Wrapped)
	if !ok {
		return nil
	}
	return &wire.AdoptedKey{Store: k.Store, URI: k.URI, Extractable: k.Extractable, Local: k.Local}
}
