package state

import (
	"fmt"
	"reflect"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// rule holds the apply function and the side effects of one command type.
type rule struct {
	commandType reflect.Type
	apply       func(*memdb.Txn, command.Command) command.Outcome
	effects     effect
}

type effect uint8

const (
	noEffects effect = 0
	// changesPermissions means that a permission, a context or the state of a key version may change, which invalidates
	// cached authorization decisions. Commands that only add credentials, usage counts or requests do not have this
	// effect.
	changesPermissions effect = 1 << iota
	// revokesPermissions means that a permission may be revoked, so the proposer responds only once no node honors that
	// permission.
	//
	// Withdrawing a one-time code, message budget or pending request does not need this effect. Those are used only by
	// other commands, and the log orders any later use after the withdrawal. Key rotation does not need it either,
	// because data encrypted under the previous version stays valid.
	revokesPermissions
	// removesKeys means that key material is deleted from the state but remains in older log entries and snapshots.
	removesKeys
	// changesCluster means that the cluster record or a member record changes.
	changesCluster
	// removesMembers means that a member may be removed from the cluster.
	removesMembers
	// removesOperator means that an operator, or an operator's approvals, may be removed.
	removesOperator

	changesAndRevokes = changesPermissions | revokesPermissions
)

// rules has an entry for every command type except the wrappers that Innermost removes.
var rules = map[reflect.Type]rule{}

func init() { // avoids an initialization cycle through decideApproval
	for _, r := range []rule{
		ruleFor(createCluster, changesPermissions|changesCluster),
		ruleFor(createTenant, changesPermissions),
		ruleFor(createContext, changesPermissions),
		ruleFor(rotateContext, changesPermissions),
		ruleFor(createApplication, changesPermissions),
		ruleFor(createUser, changesPermissions),
		ruleFor(createSession, noEffects),
		ruleFor(createServiceUser, changesPermissions),
		ruleFor(issueCredential, noEffects),
		ruleFor(revokeCredential, changesAndRevokes),
		ruleFor(createRefresh, noEffects),
		ruleFor(rotateRefresh, noEffects),
		ruleFor(leaseUsage, noEffects),
		ruleFor(createKey, changesPermissions),
		ruleFor(rotateKey, changesPermissions),
		ruleFor(setKeyDisabled, changesAndRevokes),
		ruleFor(createImport, noEffects),
		ruleFor(importLegacy, changesPermissions),
		ruleFor(setTenantStatus, changesAndRevokes|removesOperator),
		ruleFor(scheduleTenantDeletion, changesAndRevokes),
		ruleFor(deleteTenant, changesAndRevokes|removesKeys|removesOperator),
		ruleFor(changeSettings, changesAndRevokes),
		ruleFor(changeApplication, changesAndRevokes),
		ruleFor(setApplicationStatus, changesAndRevokes),
		ruleFor(setApplicationKey, changesAndRevokes),
		ruleFor(revokeApplicationTokens, changesAndRevokes),
		ruleFor(enrollKMIPClient, changesAndRevokes),      // may take the certificate from another application
		ruleFor(renewKMIPCertificate, changesPermissions), // refreshes the expiry notice
		ruleFor(addClientKey, changesPermissions),
		ruleFor(removeClientKey, changesAndRevokes),
		ruleFor(deleteApplication, changesAndRevokes),
		ruleFor(revokeRefresh, changesAndRevokes),
		ruleFor(setUserRoles, changesAndRevokes|removesOperator),
		ruleFor(setUserStatus, changesAndRevokes|removesOperator),
		ruleFor(setUserDeparted, changesAndRevokes),
		ruleFor(deleteUser, changesAndRevokes|removesOperator),
		ruleFor(setPassword, changesAndRevokes|removesOperator),
		ruleFor(touchSession, noEffects),
		ruleFor(recordSubmission, noEffects),
		ruleFor(endSession, changesAndRevokes),
		ruleFor(endSessions, changesAndRevokes),
		ruleFor(createInvitation, noEffects),
		ruleFor(dropInvitation, noEffects),
		ruleFor(acceptInvitation, changesPermissions),
		ruleFor(createDevice, noEffects),
		ruleFor(decideDevice, noEffects),
		ruleFor(redeemDevice, noEffects),
		ruleFor(putPolicy, changesAndRevokes),
		ruleFor(deletePolicy, changesAndRevokes),
		ruleFor(changeContext, changesAndRevokes),
		ruleFor(setContextStatus, changesAndRevokes),
		ruleFor(deleteContext, changesAndRevokes),
		ruleFor(setVersionState, changesAndRevokes),
		ruleFor(scheduleDestruction, changesAndRevokes),
		ruleFor(destroyVersion, changesAndRevokes|removesKeys),
		ruleFor(setMinimumVersion, changesAndRevokes),
		ruleFor(mergeUsage, noEffects),
		ruleFor(setKeyRotation, changesPermissions),
		ruleFor(withdrawVersion, changesAndRevokes),
		// Reads of signing objects wait for a barrier, and a certification takes effect only with a rotation.
		ruleFor(storeCertificates, noEffects),
		ruleFor(labelSigningObject, noEffects),
		ruleFor(deleteSigningObject, noEffects),
		ruleFor(createTransitKey, changesPermissions),
		ruleFor(addTransitVersions, changesAndRevokes),
		ruleFor(configureTransitKey, changesAndRevokes),
		ruleFor(deleteTransitKey, changesAndRevokes),
		ruleFor(requestApproval, noEffects),
		ruleFor(decideApproval, changesAndRevokes),
		ruleFor(cancelApproval, noEffects),
		ruleFor(tick, noEffects),
		ruleFor(addMember, changesCluster),
		ruleFor(createJoinInvitation, noEffects),
		ruleFor(dropJoinInvitation, noEffects),
		ruleFor(requestJoin, noEffects),
		ruleFor(decideJoin, noEffects),
		ruleFor(completeJoin, changesCluster),
		ruleFor(removeMember, changesAndRevokes|changesCluster|removesMembers),
		ruleFor(setStandby, changesCluster),
		ruleFor(updateMember, changesCluster),
		ruleFor(finalizeVersion, changesPermissions|changesCluster),
		ruleFor(setBackupSchedule, noEffects),
		ruleFor(setClusterSettings, changesAndRevokes),
		ruleFor(requestClusterSettings, noEffects),
		ruleFor(decideClusterSettings, changesAndRevokes),
		ruleFor(resealSettings, changesPermissions|removesKeys), // nodes cache the record until the epoch changes
		ruleFor(recordBackup, noEffects),
		ruleFor(setBackupReview, noEffects),
		ruleFor(setAcceptedFinding, noEffects),
		ruleFor(changeApprovers, changesPermissions), // refreshes the notices
		ruleFor(setConsent, noEffects),
		ruleFor(beginRestore, noEffects),
		ruleFor(restoreRecords, changesAndRevokes),
		ruleFor(finishRestore, noEffects),
		ruleFor(resetMembers, changesAndRevokes|changesCluster|removesMembers),
		ruleFor(startHistory, changesPermissions),
		ruleFor(renewHistory, noEffects),
		ruleFor(forkAfterLoss, changesPermissions),
		ruleFor(dropImport, noEffects),
		ruleFor(destroyLegacy, changesAndRevokes|removesKeys),
		ruleFor(cancelLegacyDestruction, changesPermissions),
		ruleFor(shredLegacy, changesAndRevokes|removesKeys),
		ruleFor(postponeDeletions, changesPermissions),
		ruleFor(revokeAccess, changesAndRevokes),
		ruleFor(containApplication, changesAndRevokes),
		ruleFor(containUser, changesAndRevokes|removesOperator),
		ruleFor(containNode, changesAndRevokes|changesCluster|removesMembers),
		ruleFor(setCustodians, noEffects),
		ruleFor(recordCheckpoint, noEffects),
		ruleFor(setAuditHold, changesAndRevokes), // no node may delete the held audit records afterward
		ruleFor(releaseAuditHold, noEffects),
		ruleFor(beginMasterKey, noEffects),
		ruleFor(askMasterKey, noEffects),
		ruleFor(giveMasterKey, noEffects),
		ruleFor(holdMasterKey, noEffects),
		ruleFor(activateMasterKey, noEffects),
		ruleFor(prepareAuthority, noEffects),
		ruleFor(useAuthority, noEffects),
		ruleFor(retireMasterKey, noEffects),
		ruleFor(cancelRotation, noEffects),
		ruleFor(loseMasterKey, noEffects),
		ruleFor(waiveStandbys, noEffects),
		ruleFor(dropMasterKey, noEffects),
		ruleFor(recordDiskGeneration, noEffects),
		ruleFor(deleteOrphanedKey, noEffects),
		ruleFor(confirmKeyDeletions, noEffects),
		ruleFor(addPasskey, changesPermissions),
		ruleFor(usePasskey, noEffects),
		ruleFor(removePasskey, changesAndRevokes),
		ruleFor(createIssuer, changesPermissions),
		ruleFor(setIssuerKeys, changesAndRevokes),
		ruleFor(deleteIssuer, changesAndRevokes),
		ruleFor(createBinding, changesPermissions),
		ruleFor(deleteBinding, changesAndRevokes),
		ruleFor(createOpaqueToken, noEffects), // deletes only tokens that expire, which are looked up on every use
		ruleFor(renewOpaqueToken, noEffects),
		ruleFor(revokeOpaqueToken, changesAndRevokes),
		ruleFor(purgeOpaqueTokens, noEffects),
		ruleFor(createSecretStore, noEffects),
		ruleFor(deleteSecretStore, changesAndRevokes),
		// Every read of a secret waits for a barrier, so these writes need not wait for other nodes.
		ruleFor(putSecret, noEffects),
		ruleFor(importSecret, noEffects),
		ruleFor(configureSecretStore, noEffects),
		ruleFor(setSecretMetadata, noEffects),
		ruleFor(setSecretDeleted, noEffects),
		ruleFor(scheduleSecretDestruction, noEffects),
		ruleFor(shredSecrets, removesKeys),
		// KMIP objects are read under the read lease, and no authorization decision about them is cached.
		ruleFor(createKMIPObjects, noEffects),
		ruleFor(updateKMIPObject, revokesPermissions),
		ruleFor(rekeyKMIPObject, revokesPermissions),
		ruleFor(markKMIPObjectRead, noEffects),
		ruleFor(destroyKMIPObject, revokesPermissions),
		ruleFor(destroyKMIPObjects, revokesPermissions),
		ruleFor(recoverKMIPObject, noEffects),
		ruleFor(expireKMIPLocks, noEffects),
		ruleFor(resealKeys, changesPermissions|removesKeys), // cached decisions contain the old encrypted key
	} {
		rules[r.commandType] = r
	}
}

// tick changes no record. It affects only leases and barriers.
func tick(*memdb.Txn, command.Tick) command.Outcome { return accepted }

func ruleFor[C command.Command](apply func(*memdb.Txn, C) command.Outcome, effects effect) rule {
	return rule{
		commandType: reflect.TypeFor[C](),
		apply:       func(txn *memdb.Txn, c command.Command) command.Outcome { return apply(txn, c.(C)) },
		effects:     effects,
	}
}

// ruleOf returns the rule for a decoded command. A test checks that every type has one.
func ruleOf(c command.Command) rule {
	r, ok := rules[reflect.TypeOf(c)]
	if !ok {
		panic(fmt.Sprintf("cluster: no rule applies %T", c))
	}
	return r
}

// hasEffect reports whether a command, or the command it wraps, may have effect e. It returns true when in doubt.
func hasEffect(c command.Command, e effect) bool {
	c, ok := Innermost(c)
	if !ok {
		return true
	}

	r, ok := rules[reflect.TypeOf(c)]
	return !ok || r.effects&e != 0
}

// Innermost unwraps Once, Guarded and GuardedApplication. ok is false if an inner command cannot be decoded.
func Innermost(c command.Command) (inside command.Command, ok bool) {
	for {
		var err error
		switch outer := c.(type) {
		case command.Once:
			c, err = outer.Inner()
		case command.Guarded:
			c, err = outer.Inner()
		case command.GuardedApplication:
			c, err = outer.Inner()
		default:
			return c, true
		}
		if err != nil {
			return nil, false
		}
	}
}

// ChangesPermissions reports whether a command invalidates cached authorization decisions.
func ChangesPermissions(c command.Command) bool { return hasEffect(c, changesPermissions) }

// RevokesPermissions reports whether a command's proposer must wait until no node honors the previous permissions.
func RevokesPermissions(c command.Command) bool {
	inside, _ := Innermost(c)
	switch c := inside.(type) {
	case command.SetKeyDisabled:
		return c.Disabled
	case command.SetTenantStatus:
		return c.Status != entity.Enabled
	case command.SetApplicationStatus:
		return c.Status != entity.Enabled
	case command.SetUserStatus:
		return c.Status != entity.Enabled
	case command.SetContextStatus:
		return c.Status != entity.Enabled
	case command.SetVersionState:
		return c.State != keys.Active
	case command.CreateApplication:
		return len(c.Application.Certificate) > 0 // may take the certificate from another application
	case command.ScheduleTenantDeletion:
		return !c.Cancel
	case command.ScheduleDestruction:
		return !c.Cancel
	case command.DecideApproval:
		return c.Decision.Approve // may execute the approved command
	default:
		return hasEffect(c, revokesPermissions)
	}
}

// ChangesCluster reports whether a command changes the cluster record or a member record.
func ChangesCluster(c command.Command) bool { return hasEffect(c, changesCluster) }

// RemovesMembers reports whether a command may remove a member from the cluster.
func RemovesMembers(c command.Command) bool { return hasEffect(c, removesMembers) }

// RemovesKeys reports whether a command removes key material from the state.
func RemovesKeys(c command.Command) bool {
	inside, _ := Innermost(c)
	if d, ok := inside.(command.DecideApproval); ok {
		return d.Decision.Approve // the approved command may remove keys
	}
	return hasEffect(c, removesKeys)
}
