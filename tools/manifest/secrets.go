package manifest

import (
	"context"
	"maps"
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
)

// SecretStore declares a secret store. A manifest never contains secrets.
type SecretStore struct {
	Name string `json:"name"`
}

func secretStoreOf(s wire.SecretStore) SecretStore { return SecretStore{Name: s.Name} }

func (p *planner) planSecretStores() {
	for i, store := range p.SecretStores {
		path := item("secret_stores", i)
		if p.state.isKMIPStore(store.Name) {
			p.reject(path+".name", "%q is a KMIP store, which a manifest cannot declare; remove this entry or choose "+
				"another name", store.Name)
		}
		if _, exists := p.state.secretStores[store.Name]; !p.declare(path, "secret store", store.Name) || exists {
			continue
		}
		if p.state.noSecrets {
			p.reject(path, "the node does not support secret stores; upgrade it")
		}
		p.check(path+".name", directory.CheckSecretStoreName(store.Name))
		p.add(Change{
			Action: "create", Kind: "secret-store", Name: store.Name, phase: phaseCreateContexts,
			needs: rbac.CreateSecretStore,
			run: func(ctx context.Context, _ *Change) error {
				_, err := p.client.CreateSecretStore(ctx, store.Name)
				return err
			},
		})
	}
}

func (s *state) isKMIPStore(name string) bool { return s.secretStores[name].Kind == wire.StoreKindKMIP }

// dropKMIP removes the KMIP stores and their clients from s, and returns their numbers. If a manifest created them in
// another tenant, they would have no certificate and would prevent an enrollment under the same name.
func (s *state) dropKMIP() (stores, clients int) {
	for name, named := range s.applications {
		s.applications[name] = slices.DeleteFunc(named, func(a wire.Application) bool {
			return slices.ContainsFunc(a.SecretGrants, func(g wire.SecretGrant) bool { return s.isKMIPStore(g.Store) })
		})
		clients += len(named) - len(s.applications[name])
	}
	all := len(s.secretStores)
	maps.DeleteFunc(s.secretStores, func(name string, _ wire.SecretStore) bool { return s.isKMIPStore(name) })
	return all - len(s.secretStores), clients
}
