package state

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	// maxMasterKeys is the maximum number of master key generations that are activated and not retired, counted across
	// the cluster and all tenants. Every HSM has to store all of them.
	maxMasterKeys = 100
	// Once maxFirstMasterKeys master keys exist, a tenant that has no master key of its own can no longer get one. The
	// remaining capacity is reserved for rotating the existing master keys.
	maxFirstMasterKeys = maxMasterKeys / 2
	// maxGenerations limits the number of master key generations ever created, because the record of a retired
	// generation is never deleted.
	maxGenerations = 10_000
)

var masterKeyNotFound = rejection(fault.NotFound, "there is no master key of this generation")

func masterKeyOf(txn *memdb.Txn, generation uint32) *entity.MasterKey {
	return first[entity.MasterKey](txn, tableMasterKeys, indexID, numberKey(generation))
}

func activeGeneration(txn *memdb.Txn, tenant string) uint32 {
	cluster := uint32(1)
	for _, m := range slices.Backward(all[entity.MasterKey](txn, tableMasterKeys, indexID)) {
		switch {
		case m.ActiveAt == 0 || m.RetiredAt != 0:
		case m.Tenant == tenant:
			return m.Generation
		case m.Tenant == "":
			cluster = max(cluster, m.Generation)
		}
	}
	return cluster
}

func protects(txn *memdb.Txn, m *entity.MasterKey) bool {
	ownerExists := m.Tenant == "" || tenantExists(txn, m.Tenant)
	return ownerExists && m.Generation == activeGeneration(txn, m.Tenant)
}

func tenantExists(txn *memdb.Txn, id string) bool {
	return first[entity.Tenant](txn, tableTenants, indexID, id) != nil
}

// mayProtect reports whether a tenant's keys may be protected by a master key generation. The generation must be
// activated and not retired, and belong to the cluster or to that tenant.
func mayProtect(txn *memdb.Txn, tenant string, generation uint32) bool {
	if generation <= 1 {
		return true
	}

	m := masterKeyOf(txn, generation)
	usable := m != nil && m.ActiveAt != 0 && m.RetiredAt == 0
	return usable && (m.Tenant == "" || m.Tenant == tenant)
}

func beginMasterKey(txn *memdb.Txn, c command.BeginMasterKey) command.Outcome {
	kept := 1
	firstOwn := c.Tenant != ""
	list := all[entity.MasterKey](txn, tableMasterKeys, indexID)
	for _, m := range list {
		if m.RetiredAt == 0 && m.ActiveAt != 0 {
			kept++
			firstOwn = firstOwn && m.Tenant != c.Tenant
		}
	}

	next := uint32(2)
	if len(list) > 0 {
		switch last := list[len(list)-1]; {
		case !last.Pending():
			next = last.Generation + 1
		case isActiveMember(txn, last.Maker) || heldByMember(txn, last):
			return rejection(fault.Conflict, "a new master key is on its way to the nodes already: 'cryptoserve cluster master-key' says how far it is")
		default:
			next = last.Generation
		}
	}
	replacesPending := len(list) > 0 && list[len(list)-1].Pending()
	if since4(txn) && !replacesPending {
		next = max(next, c.Generation)
	}

	switch {
	case c.Generation != next:
		return rejection(fault.Conflict, "another master key was made in between")
	case kept >= maxMasterKeys || next > maxGenerations:
		return rejection(fault.Conflict, fmt.Sprintf("the tokens have %d master keys, as many as they can have: retire some first", kept))
	case firstOwn && kept >= maxFirstMasterKeys:
		return rejection(fault.Conflict, fmt.Sprintf("the tokens have %d master keys: from %d on no tenant gets its first own one, so that all can be "+
			"replaced: retire some first", kept, maxFirstMasterKeys))
	case c.At <= 0:
		return rejection(fault.Malformed, "the master key has no time")
	case !isActiveMember(txn, c.Maker):
		return memberNotFound
	case c.Tenant != "" && !tenantExists(txn, c.Tenant):
		return tenantNotFound
	}

	outdatePlans(txn)
	put(txn, tableMasterKeys, &entity.MasterKey{
		Generation: next,
		Maker:      c.Maker,
		BeganAt:    c.At,
		RotateKeys: c.RotateKeys,
		Tenant:     c.Tenant,
	})
	return accepted
}

func isActiveMember(txn *memdb.Txn, node string) bool {
	m := first[entity.Member](txn, tableMembers, indexID, node)
	return m != nil && m.Status == entity.MemberActive
}

func askMasterKey(txn *memdb.Txn, c command.AskMasterKey) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	r := c.Request

	nodeKeyFits := len(r.NodeKey) > 0 && len(r.NodeKey) <= maxNodeKey
	joinKeyFits := len(r.JoinKey) > 0 && len(r.JoinKey) <= maxJoinKey
	oaepFits := r.OAEP != "" && len(r.OAEP) <= entity.NodeNameMax
	signatureFits := len(r.Signature) > 0 && len(r.Signature) <= maxNodeKey
	switch {
	case m == nil || m.RetiredAt != 0:
		return masterKeyNotFound
	case !isActiveMember(txn, c.Node):
		return memberNotFound
	case !nodeKeyFits || !joinKeyFits || !oaepFits || !signatureFits:
		return rejection(fault.Malformed, "the request for the master key is not whole")
	}

	// A node that already held this master key may request it again, for example after its HSM was rolled back.
	put(txn, tableMasterKeys, m.With(entity.MasterHolder{Node: c.Node, Request: &r}))
	return accepted
}

func giveMasterKey(txn *memdb.Txn, c command.GiveMasterKey) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	if m == nil || m.RetiredAt != 0 {
		return masterKeyNotFound
	}

	h := m.Holder(c.Node)
	// An HSM without trusted wrapping hands out its copies before it stores the key and records the check values.
	atGeneration := since4(txn) && !m.Generated()
	ofOtherKeys := !atGeneration && !c.Transfer.Check.Equal(&m.Check)
	stillRequested := h != nil && h.Request != nil && sha256.Sum256(h.Request.JoinKey) == c.JoinKey
	switch {
	case !isActiveMember(txn, c.Node):
		return memberNotFound
	case !stillRequested:
		return rejection(fault.Conflict, "the node does not ask for the master key with this key any more")
	case !validGenerationTransfer(txn, &c.Transfer) || ofOtherKeys:
		return rejection(fault.Malformed, "the key transfer is not whole, or of other keys")
	}

	put(txn, tableMasterKeys, m.With(entity.MasterHolder{Node: c.Node, Request: h.Request, Transfer: &c.Transfer}))
	return accepted
}

func holdMasterKey(txn *memdb.Txn, c command.HoldMasterKey) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	switch {
	case m == nil || m.RetiredAt != 0:
		return masterKeyNotFound
	case !isActiveMember(txn, c.Node):
		return memberNotFound
	case c.At <= 0 || !validCheckValues(&c.Check):
		return rejection(fault.Malformed, "the master key has no time or no check values")
	case !m.Generated() && c.Node != m.Maker && isActiveMember(txn, m.Maker):
		return rejection(fault.Conflict, "the node that makes the master key does not have it yet")
	case m.Generated() && !m.Check.Equal(&c.Check):
		return rejection(fault.Conflict, "the token of the node has another master key of this generation")
	case m.Held(c.Node):
		return accepted
	}

	next := m.With(entity.MasterHolder{Node: c.Node, HeldAt: c.At})
	next.Check = c.Check
	put(txn, tableMasterKeys, next)
	return accepted
}

func activateMasterKey(txn *memdb.Txn, c command.ActivateMasterKey) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	switch {
	case m == nil || m.Canceled():
		return masterKeyNotFound
	case m.ActiveAt != 0:
		return rejection(fault.Conflict, "the master key is active already")
	case c.At <= 0:
		return rejection(fault.Malformed, "the activation has no time")
	}

	for _, member := range activeMembers(txn) {
		if !member.Standby && !m.Held(member.ID) { // a standby requests the key later
			return rejection(fault.Conflict, "a node does not have the master key yet")
		}
	}
	if c := custodiansOf(txn); c != nil && !c.Has(m) {
		return rejection(fault.Conflict, "the master key is not wrapped for the custodians yet")
	}

	return replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) {
		n.ActiveAt = c.At
		n.KeepsLookups = c.KeepLookups
	})
}

// cancelRotation cancels a pending master key rotation. If no HSM has generated the new master key yet, it deletes the
// generation's record. Otherwise it marks the generation as retired. That keeps the generation number from being
// reused, and makes every node delete its copy of the key, including a node that is currently down.
func cancelRotation(txn *memdb.Txn, c command.CancelRotation) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	switch {
	case c.At <= 0:
		return rejection(fault.Malformed, "the cancellation has no time")
	case m == nil || !m.Pending():
		return rejection(fault.Conflict, "no master key rotation is in progress")
	}

	dropCustodianCopy(txn, m.Generation)
	if !m.Generated() {
		drop(txn, tableMasterKeys, m)
		return accepted
	}
	return replace(txn, tableMasterKeys, m, func(n *entity.MasterKey) { n.RetiredAt = c.At })
}

func loseMasterKey(txn *memdb.Txn, c command.LoseMasterKey) command.Outcome {
	m := masterKeyOf(txn, c.Generation)
	if m == nil || m.RetiredAt != 0 {
		return masterKeyNotFound
	}

	put(txn, tableMasterKeys, m.Without(c.Node))
	return accepted
}

// heldByMember reports whether the HSM of any active member holds master key m.
func heldByMember(txn *memdb.Txn, m *entity.MasterKey) bool {
	return slices.ContainsFunc(m.Holders, func(h entity.MasterHolder) bool {
		return h.HeldAt != 0 && isActiveMember(txn, h.Node)
	})
}

// maxAuthority is the size limit, in bytes, for a CA's certificate and for its private key.
const maxAuthority = 4096

func prepareAuthority(txn *memdb.Txn, c command.PrepareAuthority) command.Outcome {
	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")

	certificateFits := len(c.Next.Certificate) > 0 && len(c.Next.Certificate) <= maxAuthority
	keyFits := len(c.Next.Key) > 0 && len(c.Next.Key) <= maxAuthority
	switch {
	case !certificateFits || !keyFits:
		return rejection(fault.Malformed, "the new CA is not whole")
	case cluster.NextAuthority != nil:
		return rejection(fault.Conflict, "another new CA was made in between")
	}

	return replace(txn, tableCluster, cluster, func(n *entity.Cluster) { n.NextAuthority = &c.Next })
}

func useAuthority(txn *memdb.Txn, c command.UseAuthority) command.Outcome {
	cluster := first[entity.Cluster](txn, tableCluster, indexID, "")
	switch {
	case c.At <= 0:
		return rejection(fault.Malformed, "the new CA has no time")
	case cluster.NextAuthority == nil:
		return rejection(fault.Conflict, "there is no new CA")
	case awaitsStandby(txn, keys.AuthorityUnder(cluster.NextAuthority.Key)):
		return standbyLacksMasterKey
	}

	return replace(txn, tableCluster, cluster, func(n *entity.Cluster) {
		n.APIAuthority = n.NextAuthority
		n.NextAuthority = nil
	})
}
