package manifest

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

// SecretStore declares a secret store. A manifest never contains secrets.
type SecretStore struct {
	Name string `json:"name"`
	// KVVersion is 1 or 2. If it is omitted, a new store has version 2 and an existing one may have either.
	KVVersion int `json:"kv_version,omitzero"`
}

func secretStoreOf(s wire.SecretStore) SecretStore {
	if s.KVVersion == 1 {
		return SecretStore{Name: s.Name, KVVersion: 1}
	}
	return SecretStore{Name: s.Name}
}

// checkStore rejects an invalid or changed KV version, and a name that overlaps that of an existing or earlier store.
func (p *planner) checkStore(path string, store SecretStore, earlier []SecretStore) {
	current, exists := p.state.secretStores[store.Name]
	if store.KVVersion < 0 || store.KVVersion > 2 {
		p.reject(path+".kv_version", "must be 1 or 2")
	} else if exists && store.KVVersion != 0 && store.KVVersion != cmp.Or(current.KVVersion, 2) {
		p.reject(path+".kv_version", "cannot be changed; create a store with another name and copy the secrets")
	}
	if exists {
		return
	}
	names := slices.Sorted(maps.Keys(p.state.secretStores))
	for _, other := range earlier {
		names = append(names, other.Name)
	}
	if i := slices.IndexFunc(names, func(n string) bool { return n != store.Name && entity.MountsOverlap(n, store.Name) }); i >= 0 {
		p.reject(path+".name", "overlaps the store %q; no name may be a path prefix of another", names[i])
	}
}

func (p *planner) planSecretStores() {
	for i, store := range p.SecretStores {
		path := item("secret_stores", i)
		if p.state.isKMIPStore(store.Name) {
			p.reject(path+".name", "%q is a KMIP store, which a manifest cannot declare; remove this entry or choose "+
				"another name", store.Name)
		}
		p.checkStore(path, store, p.SecretStores[:i])
		if _, exists := p.state.secretStores[store.Name]; !p.declare(path, "secret store", store.Name) || exists {
			continue
		}
		p.check(path+".name", entity.CheckSecretStoreName(store.Name))
		p.add(Change{
			Action: "create", Kind: "secret-store", Name: store.Name, phase: phaseCreateContexts,
			needs: rbac.CreateSecretStore,
			run: func(ctx context.Context, _ *Change) error {
				create := p.client.CreateSecretStore
				if store.KVVersion == 1 {
					create = p.client.CreateUnversionedStore
				}
				_, err := create(ctx, store.Name)
				return err
			},
		})
	}
}

func (s *state) isKMIPStore(name string) bool { return s.secretStores[name].Kind == wire.StoreKindKMIP }

// checkEnrollment rejects a change that the tenant allows only as an approved KMIP enrollment. The current rules apply,
// because a run changes the settings last.
func (p *planner) checkEnrollment(path string, exists bool, current, want *Application) {
	if !slices.ContainsFunc(p.state.settings.Approvals, func(r wire.ApprovalRule) bool { return r.Act == string(entity.ActionEnrollKMIPClient) }) {
		return
	}
	record := func(a *Application, status string) *entity.Application {
		out := &entity.Application{Status: entity.Disabled}
		if status == active {
			out.Status = entity.Enabled
		}
		for _, g := range a.SecretGrants {
			out.SecretGrants = append(out.SecretGrants, entity.SecretGrant(g))
		}
		return out
	}
	var old *entity.Application
	if exists {
		old = record(current, current.Status)
	}
	const problem = "gives access to a KMIP store, for which this tenant requires an approved enrollment; remove it and " +
		"use 'cryptoserve kmip enroll NAME --store STORE'"
	switch {
	case record(want, current.Status).Enrolls(old, p.state.isKMIPStore):
		p.reject(path+".secret_grants", problem)
	case record(want, want.Status).Enrolls(old, p.state.isKMIPStore):
		p.reject(path+".status", problem)
	}
}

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
