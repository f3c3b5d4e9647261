package inventory

import (
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

var kmipStates = map[entity.ObjectState]keys.State{
	entity.ObjectPreActive: keys.PreActivation, entity.ObjectActive: keys.Active,
	entity.ObjectDeactivated: keys.Deactivated, entity.ObjectCompromised: keys.Compromised,
}

// kmipKeys lists the symmetric and private keys of each KMIP store, grouped by algorithm, state and origin.
func (t Tenant) kmipKeys(from entity.Span) usecase.List[Key] {
	type group struct {
		algorithm entity.ObjectAlgorithm
		bits      uint32
		state     entity.ObjectState
		generated bool
	}
	return func(yield func(string, Key) bool) {
		for store := range t.SecretStoresIn(from) {
			if !store.KMIP {
				continue
			}
			counts := map[group]int{}
			for record := range t.SecretsIn(store.Name, entity.Span{}) {
				if o := record.KMIP; !o.Destroyed() && (o.Type == entity.ObjectSymmetricKey || o.Type == entity.ObjectPrivateKey) {
					counts[group{o.Algorithm, o.Length, o.StateAt(t.Now), o.Generated}]++
				}
			}
			found := map[string]Key{}
			for g, n := range counts {
				k := Key{
					Kind: KindKMIP, Name: store.Name, Count: n, Algorithm: kmipRow(g.algorithm, g.bits), Protection: keys.Host,
					Origin: Imported, State: kmipStates[g.state], Protects: g.state == entity.ObjectActive, Processes: true,
				}
				if g.generated {
					k.Origin = Generated
				}
				id := fmt.Sprintf("%s/%s/%s", k.Algorithm.Name, k.State, k.Origin)
				k.ID = "kmip/" + store.Name + "/" + id
				found[store.Name+cursorSeparator+id] = k
			}
			for cursor, k := range sorted(found) {
				if !yield(cursor, k) {
					return
				}
			}
		}
	}
}

// kmipRow describes the algorithm of a KMIP key, with the strengths of SP 800-57 part 1, table 2. Only the client knows
// the mode of operation and the implementation. SecurityBits is 0 for an algorithm that is not rated here.
func kmipRow(algorithm entity.ObjectAlgorithm, length uint32) algs.Row {
	row := algs.Row{Name: algs.Name(fmt.Sprintf("%s-%d", algorithm, length))}
	bits := uint16(min(length, 1<<15)) // #nosec G115 -- bounded
	switch algorithm {
	case entity.ObjectDES:
		row.SecurityBits = 56
		return row
	case entity.Object3DES:
		if row.SecurityBits = 80; bits >= 168 {
			row.SecurityBits = 112
		}
		return row
	case entity.ObjectAES, entity.ObjectHMACSHA224, entity.ObjectHMACSHA256, entity.ObjectHMACSHA384, entity.ObjectHMACSHA512:
		row.SecurityBits, row.QuantumSafe = min(bits, 256), bits >= 192
	case entity.ObjectEC, entity.ObjectECDSA, entity.ObjectECDH:
		row.SecurityBits = min(bits/2, 256)
	case entity.ObjectRSA:
		for _, size := range []struct{ modulus, strength uint16 }{{1024, 80}, {2048, 112}, {3072, 128}, {4096, 152}} {
			if bits >= size.modulus {
				row.SecurityBits = size.strength
			}
		}
	default:
	}
	if row.SecurityBits >= 112 {
		row.Approval = algs.Approved
	}
	return row
}

// kmipKey reports a group of KMIP keys that are in service and have an algorithm that the FIPS mode rejects.
func (c *Checker) kmipKey(k *Key) []Issue {
	if k.State != keys.Active && k.State != keys.PreActivation || k.Algorithm.SecurityBits == 0 || c.Policy.Mode.Allows(k.Algorithm, algs.Protect) {
		return nil
	}
	return []Issue{{
		KindKMIP, k.Name, fmt.Sprintf("creating or registering %s keys fails; the store has %d in state %s", k.Algorithm.Name, k.Count, k.State),
		"configure the client to use AES, or RSA with at least 2048 bits, rekey it, and have it revoke the old keys",
	}}
}
