package state

import (
	"crypto/sha256"
	"fmt"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Limits on open join invitations and on join requests that are pending or not yet completed.
const (
	maxJoinInvitations = 100
	maxJoins           = 100
)

// Size limits, in bytes, for the public and wrapped keys in a join request. A P-256 SubjectPublicKeyInfo has 91 bytes,
// and an RSA-4096 SubjectPublicKeyInfo has 550 bytes.
const (
	maxNodeKey = 256
	maxJoinKey = 2048
	maxWrapped = 2048 // each wrapped key sent to the joining node
)

// kcvBytes is the length of a key check value in bytes.
const kcvBytes = 8

var (
	badJoinCode  = unauthenticated("join-code", "the invitation code is unknown, used or over: ask for a new one")
	joinNotFound = rejection(fault.NotFound, "the request to join does not exist, or is over")
)

func createJoinInvitation(txn *memdb.Txn, c command.CreateJoinInvitation) command.Outcome {
	i := c.Invitation
	switch {
	case !validKey(i.ID) || i.ExpiresAt <= i.CreatedAt || i.Hash == [32]byte{}:
		return rejection(fault.Malformed, "the invitation is not valid")
	case i.ExpiresAt-i.CreatedAt > entity.MaxJoinInvitationLifetime.Milliseconds():
		return rejection(fault.Malformed, "the invitation would last longer than a day")
	case first[entity.JoinInvitation](txn, tableJoinCodes, indexID, i.ID) != nil,
		first[entity.JoinInvitation](txn, tableJoinCodes, indexCode, string(i.Hash[:])) != nil:
		return rejection(fault.Conflict, "the invitation exists already")
	}

	var ended []*entity.JoinInvitation
	before := all[entity.JoinInvitation](txn, tableJoinCodes, indexID)
	for _, old := range before {
		if old.ExpiresAt <= i.CreatedAt {
			ended = append(ended, old)
		}
	}
	if len(before)-len(ended) >= maxJoinInvitations {
		return rejection(fault.Conflict, "too many invitations wait: withdraw some, or wait until they end")
	}

	for _, old := range ended {
		drop(txn, tableJoinCodes, old)
	}
	put(txn, tableJoinCodes, &i)
	return accepted
}

func dropJoinInvitation(txn *memdb.Txn, c command.DropJoinInvitation) command.Outcome {
	i := first[entity.JoinInvitation](txn, tableJoinCodes, indexID, c.ID)
	if i == nil {
		return rejection(fault.NotFound, "the invitation does not exist")
	}

	drop(txn, tableJoinCodes, i)
	return accepted
}

// requestJoin consumes a join invitation and records the request. The proposer has already parsed the node's public
// keys and checked proof of possession. Parsing them here could make nodes diverge, because parsers change between
// software versions.
func requestJoin(txn *memdb.Txn, c command.RequestJoin) command.Outcome {
	j := c.Join
	i := first[entity.JoinInvitation](txn, tableJoinCodes, indexCode, string(j.Hash[:]))
	if i == nil || i.ID != j.Invitation || i.ExpiresAt <= j.CreatedAt || !isEnabledOperator(txn, i.CreatedBy) {
		return badJoinCode
	}

	if out := checkJoin(&j); out.Refused != 0 {
		return out
	}
	if j.Standby && !since4(txn) {
		return standbyNeedsVersion4
	}

	var ended []*entity.Join
	open := 0
	for _, old := range all[entity.Join](txn, tableJoins, indexID) {
		switch {
		case old.ExpiresAt <= j.CreatedAt:
			ended = append(ended, old)
		case old.ID == j.ID:
			return rejection(fault.Conflict, "the request to join exists already")
		case !isJoinOpen(old):
		case old.Node == j.Node || old.Name == j.Name:
			return rejection(fault.Conflict, "another node that asks to join has this id or name")
		default:
			open++
		}
	}

	if open >= maxJoins {
		return rejection(fault.RateLimited, "too many nodes ask to join: decide on some of them, or try again later")
	}
	if out := checkJoinEligibility(txn, &j); out.Refused != 0 {
		return out
	}

	for _, old := range ended {
		drop(txn, tableJoins, old)
	}

	j.InvitedBy = ""
	if since3(txn) {
		j.InvitedBy = i.CreatedBy
	}

	drop(txn, tableJoinCodes, i)
	put(txn, tableJoins, &j)
	return accepted
}

// isJoinOpen reports whether a join request can still complete.
func isJoinOpen(j *entity.Join) bool {
	return j.State == entity.JoinWaiting || j.State == entity.JoinApproved
}

// checkJoin validates the fields of a new join request.
func checkJoin(j *entity.Join) command.Outcome {
	wrap := j.Method == entity.JoinWrap
	hasWrapFields := len(j.JoinKey) > 0 || j.OAEP != ""
	joinKeyValid := len(j.JoinKey) > 0 && len(j.JoinKey) <= maxJoinKey && j.OAEP != ""
	hasCheckValue := len(j.Check.Master) > 0 || len(j.Check.WrapPrivate) > 0 || len(j.Check.WrapSecret) > 0
	waiting := j.State == entity.JoinWaiting && j.Transfer == nil && j.DecidedBy == "" && j.DecidedAt == 0

	switch {
	case !validKey(j.ID) || !entity.ValidNodeID(j.Node) || !entity.ValidNodeName(j.Name):
		return rejection(fault.Malformed, "the node has no valid id or name")
	case !validNodeAddresses(j.Address, j.API):
		return rejection(fault.Malformed, "the node has no valid address")
	case len(j.NodeKey) == 0 || len(j.NodeKey) > maxNodeKey:
		return rejection(fault.Malformed, "the node has no valid key")
	case !wrap && j.Method != entity.JoinShared && j.Method != entity.JoinPreloaded:
		return rejection(fault.Malformed, "the method of the key transfer is not known")
	case wrap && !joinKeyValid, !wrap && hasWrapFields:
		return rejection(fault.Malformed, "the join key does not fit the method of the key transfer")
	case !wrap && !validCheckValues(&j.Check), wrap && hasCheckValue:
		return rejection(fault.Malformed, "the key check values do not fit the method of the key transfer")
	case len(j.Program) > entity.NodeNameMax || len(j.OAEP) > entity.NodeNameMax:
		return rejection(fault.Malformed, "the version of the program is too long")
	case !waiting || j.ExpiresAt <= j.CreatedAt:
		return rejection(fault.Malformed, "the request to join does not wait")
	}
	return accepted
}

// validCheckValues reports whether all key check values are present.
func validCheckValues(k *entity.KeyCheckValues) bool {
	return len(k.Master) == kcvBytes && len(k.WrapPrivate) == kcvBytes && len(k.WrapSecret) == kcvBytes
}

// checkJoinEligibility verifies that the node is not a current or former member and supports the cluster protocol
// version. It runs when the join is requested and again when it completes.
func checkJoinEligibility(txn *memdb.Txn, j *entity.Join) command.Outcome {
	key := sha256.Sum256(j.NodeKey)
	for _, m := range all[entity.Member](txn, tableMembers, indexID) {
		switch {
		case m.ID == j.Node:
			return rejection(fault.Conflict, "the cluster has, or had, a node with this id: a removed node comes back under a new one")
		case m.Key == key:
			return rejection(fault.Conflict, "the cluster has, or had, a node with this key: a removed node comes back with a new one")
		case m.Status != entity.MemberActive:
		case m.Name == j.Name:
			return rejection(fault.Conflict, "the cluster has a node with this name: choose another")
		case m.Address == j.Address:
			return rejection(fault.Conflict, "the cluster has a node with this address")
		}
	}

	if needed := first[entity.Cluster](txn, tableCluster, indexID, "").ProtocolVersion(); j.CommandVersion < needed {
		return rejection(fault.Conflict, fmt.Sprintf(
			"the cluster writes commands of version %d, which the node's program does not know: install a newer program on it", needed))
	}
	return accepted
}

// openJoin returns an unexpired join request, or nil.
func openJoin(txn *memdb.Txn, id string, at int64) *entity.Join {
	j := first[entity.Join](txn, tableJoins, indexID, id)
	if j == nil || j.ExpiresAt <= at {
		return nil
	}
	return j
}

func decideJoin(txn *memdb.Txn, c command.DecideJoin) command.Outcome {
	j := openJoin(txn, c.ID, c.At)
	switch {
	case j == nil:
		return joinNotFound
	case j.State != entity.JoinWaiting:
		return rejection(fault.Conflict, "the request to join was decided already")
	case c.Fingerprint != j.Fingerprint():
		return rejection(fault.Conflict, "the fingerprint is not that of the node that asks to join")
	case !validKey(c.By):
		return rejection(fault.Malformed, "nobody decided")
	case !c.Approve && c.Transfer != nil:
		return rejection(fault.Malformed, "a node that may not join gets no keys")
	case c.Approve && (j.Method == entity.JoinWrap) != (c.Transfer != nil):
		return rejection(fault.Malformed, "the key transfer does not fit its method")
	case c.Transfer != nil && !validTransfer(c.Transfer):
		return rejection(fault.Malformed, "the key transfer is not whole")
	case c.Approve && !joinHasSecondApprover(txn, j, c):
		return rejection(fault.Forbidden, "a join needs two people: one who invites the node, and another one who approves it")
	}

	next := *j
	next.State = entity.JoinDenied
	next.DecidedBy = c.By
	next.DecidedAt = c.At
	if c.Approve {
		next.State = entity.JoinApproved
		next.Transfer = c.Transfer
	}
	put(txn, tableJoins, &next)
	return accepted
}

// joinHasSecondApprover reports whether the user who approves a join and the user who invited the node satisfy dual
// control. It also returns true if the approver is the appliance itself rather than a user.
func joinHasSecondApprover(txn *memdb.Txn, j *entity.Join, c command.DecideJoin) bool {
	approver := first[entity.User](txn, tableUsers, indexID, c.By)
	inviter := first[entity.User](txn, tableUsers, indexID, j.InvitedBy)
	return approver == nil || dualControl(txn, c.At).SatisfiedFor(j.ID, inviter, approver)
}

// validTransfer reports whether a key transfer contains the wrapped master key, both wrapped wrapping keys and their
// key check values.
func validTransfer(t *entity.KeyTransfer) bool {
	for _, wrapped := range [][]byte{t.Master, t.WrapPrivate, t.WrapSecret} {
		if len(wrapped) == 0 || len(wrapped) > maxWrapped {
			return false
		}
	}
	return validCheckValues(&t.Check)
}

// validGenerationTransfer is like validTransfer, but since protocol version 4 it also accepts the master key alone, from
// an HSM that has no wrapping keys.
func validGenerationTransfer(txn *memdb.Txn, t *entity.KeyTransfer) bool {
	if validTransfer(t) {
		return true
	}
	return since4(txn) && t.MasterOnly() && len(t.Master) <= maxWrapped && validCheckValues(&t.Check)
}

func completeJoin(txn *memdb.Txn, c command.CompleteJoin) command.Outcome {
	j := openJoin(txn, c.ID, c.At)
	switch {
	case j == nil:
		return joinNotFound
	case j.State == entity.JoinDone:
		return rejection(fault.Conflict, "the node has joined already")
	case j.State != entity.JoinApproved:
		return rejection(fault.Conflict, "the request to join is not approved")
	case !isEnabledOperator(txn, j.DecidedBy):
		return rejection(fault.Conflict, "who let the node join may not any more: ask for a new invitation")
	}
	if out := checkJoinEligibility(txn, j); out.Refused != 0 {
		return out
	}

	replace(txn, tableJoins, j, func(n *entity.Join) {
		n.State = entity.JoinDone
		n.Transfer = nil
	})
	endAuditMembership(txn, c.At, nil)
	put(txn, tableMembers, &entity.Member{
		ID:             j.Node,
		Name:           j.Name,
		Address:        j.Address,
		Key:            sha256.Sum256(j.NodeKey),
		Status:         entity.MemberActive,
		API:            j.API,
		JoinedAt:       c.At,
		CommandVersion: j.CommandVersion,
		Program:        j.Program,
		Standby:        j.Standby,
	})
	return accepted
}
