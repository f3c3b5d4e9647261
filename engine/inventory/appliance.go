package inventory

import (
	"fmt"
	"slices"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// keyWrap is the algorithm of the wrapping keys. Requests cannot select it, so it is not in the algorithm table.
var keyWrap = algs.Row{
	Name: "AES-256-KWP", KeyBits: 256, SecurityBits: 256, QuantumSafe: true, Approval: algs.Approved, Runs: algs.RunsHSM,
}

// Appliance lists the appliance's own long-lived keys, starting after the given cursor. Its cursors follow those of
// Tenant.Keys, self is the ID of this node, and now is in Unix milliseconds. Nodes do not record the use of these keys.
// See appliance/docs/reference/keys.md.
func Appliance(view usecase.View, self string, hsmWraps bool, now int64, after string) usecase.List[Key] {
	return func(yield func(string, Key) bool) { // lazy, because it may visit every key version
		applianceKeys(view, self, hsmWraps, now, after)(yield)
	}
}

func applianceKeys(view usecase.View, self string, hsmWraps bool, now int64, after string) usecase.List[Key] {
	found := map[string]Key{}
	add := func(id, name string, row algs.Row, in keys.Protection, origin string, state keys.State, createdAt int64) {
		if cursor := "5/" + id; cursor > after {
			found[cursor] = Key{
				ID: id, Kind: KindAppliance, Name: name, Algorithm: row, Protection: in, Origin: origin, State: state,
				Protects: state.Allows(keys.Protect), Processes: state.Allows(keys.Process), CreatedAt: createdAt,
			}
		}
	}
	cluster := view.Cluster()
	if cluster == nil {
		return sorted(found)
	}

	var needs map[uint32]map[keys.Need]int
	if len(view.MasterKeys()) > 0 {
		needs = view.MasterNeeds(now)
	}
	for _, m := range usecase.AllMasterKeys(view) {
		exists := m.Generation == 1 || m.Generated()
		if !exists || m.RetiredAt != 0 {
			continue
		}

		state := masterKeyState(view, m, needs[m.Generation])
		add(fmt.Sprint("cs-master-", m.Generation), "master key", masterDerivation(), keys.HSM, Generated, state, m.BeganAt)
		if hsmWraps {
			for _, kind := range []string{"private", "secret"} {
				add(fmt.Sprintf("cs-wrap-%s-%d", kind, m.Generation), "wrapping key", keyWrap, keys.HSM, Generated, state, m.BeganAt)
			}
		}
	}
	for _, id := range []string{"storage", "key-seal", "backup", "session"} {
		add(id, id+" key", rowOf(algs.AES256GCM), keys.Host, Derived, keys.Active, 0)
	}
	if slices.ContainsFunc(view.Tenants(), func(t *entity.Tenant) bool { return hasSecretStore(view.Tenant(t.ID)) }) {
		add("secret-seal", "secret-seal key", rowOf(algs.AES256GCM), keys.Host, Derived, keys.Active, 0)
	}
	add("refresh-token", "refresh token key", rowOf(algs.HMACSHA256), keys.Host, Derived, keys.Active, 0)
	if c := view.Custodians(); c != nil {
		add("recovery-"+c.ID, "custodian recovery key", recoveryKey(), keys.Host, Generated, keys.Active, c.MadeAt)
	}
	addCA := func(id, name string, a *entity.Authority, state keys.State) {
		if a == nil || len(a.Key) == 0 {
			return
		}
		in := keys.Host
		if keys.AuthorityWrapped(a.Key) {
			in = keys.HSM
		}
		add(id, name, rowOf(algs.ECDSAP256), in, Generated, state, 0)
	}
	addCA("cluster-ca", "cluster CA key", &entity.Authority{Key: cluster.CAKey}, keys.Active)
	addCA("api-ca", "API CA key", cluster.APIAuthority, keys.Active)
	addCA("api-ca-next", "next API CA key", cluster.NextAuthority, keys.PreActivation)
	members := view.Members()
	if len(members) == 0 { // a node without a cluster port has no member record
		members = []*entity.Member{{ID: self, Name: self, Status: entity.MemberActive}}
	}
	for _, m := range members {
		if m.Status == entity.MemberActive {
			add(m.ID+"/node", "node key of "+m.Name, rowOf(algs.ECDSAP256), keys.HSM, Generated, keys.Active, m.JoinedAt)
			add(m.ID+"/audit", "audit signing key of "+m.Name, rowOf(algs.Ed25519), keys.Host, Generated, keys.Active, 0)
			add(m.ID+"/witness", "audit cosigning key of "+m.Name, rowOf(algs.Ed25519), keys.Host, Generated, keys.Active, 0)
		}
	}
	return sorted(found)
}

// masterKeyState returns the state of an unretired master key generation. A superseded generation stays active while a
// key that depends on it protects new data. The first always does, because it encrypts the Raft log's inner layer.
func masterKeyState(view usecase.View, m *entity.MasterKey, needs map[keys.Need]int) keys.State {
	if m.Generation == 1 || view.Protects(m) {
		return keys.Active
	}
	if m.Pending() {
		return keys.PreActivation
	}

	for need := range needs {
		inUse := slices.Contains([]string{keys.NeedAuthority, keys.NeedDisk, keys.NeedDeterministicKey}, need.What)
		if inUse || need.State == keys.Active {
			return keys.Active
		}
	}
	return keys.Deactivated
}

// recoveryKey returns the algorithm of the custodians' key, which is split and reassembled outside the module.
func recoveryKey() algs.Row {
	row := rowOf(algs.RSAOAEP4096)
	row.Runs = algs.SecretSharing.Runs
	return row
}

func hasSecretStore(tenant usecase.TenantView) bool {
	for range tenant.SecretStoresIn(entity.Span{}) {
		return true
	}
	return false
}
