package usecase_test

import (
	"strings"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/record/command"
)

// unguardedCommands lists the command types that have no loss check, by reason.
var unguardedCommands = map[string]string{
	"The guard checks the command that it wraps or approves": `
		Once Guarded GuardedApplication RequestApproval DecideApproval`,
	"Only adds material": `
		CreateCluster CreateTenant CreateContext CreateKey CreateImport ImportLegacy CreateTransitKey
		CreateSecretStore CreateKMIPObjects RekeyKMIPObject StoreCertificates`,
	"Erases no material, and must take effect immediately": `
		SetKeyDisabled SetVersionState SetContextStatus SetTenantStatus SetSecretDeleted WithdrawVersion UpdateKMIPObject`,
	"Cancels or postpones a step": `
		CancelLegacyDestruction RecoverKMIPObject PostponeDeletions CancelRotation CancelApproval`,
	"Schedules a destruction by a client's or a tenant's rules, whose erasure is guarded": `
		ScheduleTenantDeletion DeleteTransitKey PutSecret ImportSecret`,
	"The state machine rejects it while there is key material": `
		DeleteContext DeleteSecretStore`,
	"Its use case has a check that forcing must not override, or that has a flag of its own": `
		RetireMasterKey LoseMasterKey DeleteOrphanedKey RemoveMember ContainNode ResetMembers BeginRestore
		RestoreRecords FinishRestore SetBackupReview WaiveStandbys SetBackupSchedule SetCustodians`,
	"Continues a step that was checked": `
		AskMasterKey GiveMasterKey HoldMasterKey DropMasterKey ConfirmKeyDeletions ResealKeys ResealSettings
		RecordDiskGeneration ExpireKMIPLocks`,
	"Changes metadata or settings": `
		ChangeSettings SetKeyRotation SetSecretMetadata ConfigureSecretStore LabelSigningObject DeleteSigningObject
		DropImport SetClusterSettings RequestClusterSettings DecideClusterSettings SetAuditHold ReleaseAuditHold
		SetAcceptedFinding`,
	"Bookkeeping": `
		LeaseUsage MergeUsage Tick RecordBackup RecordCheckpoint MarkKMIPObjectRead StartHistory RenewHistory
		ForkAfterLoss FinalizeVersion RecordSubmission`,
	"Concerns membership": `
		AddMember CreateJoinInvitation DropJoinInvitation RequestJoin DecideJoin CompleteJoin UpdateMember
		SetStandby PrepareAuthority UseAuthority`,
	"Concerns access, which can be granted again": `
		CreateApplication CreateUser CreateSession CreateRefresh RotateRefresh ChangeApplication
		SetApplicationStatus SetApplicationKey RevokeApplicationTokens DeleteApplication RevokeRefresh SetUserRoles
		SetUserStatus SetPassword TouchSession EndSession EndSessions CreateInvitation DropInvitation
		AcceptInvitation CreateDevice DecideDevice RedeemDevice PutPolicy DeletePolicy RevokeAccess
		ContainApplication ContainUser AddPasskey UsePasskey RemovePasskey AddClientKey RemoveClientKey CreateIssuer
		SetIssuerKeys DeleteIssuer CreateBinding DeleteBinding CreateServiceUser IssueCredential RevokeCredential
		CreateOpaqueToken RenewOpaqueToken RevokeOpaqueToken PurgeOpaqueTokens EnrollKMIPClient RenewKMIPCertificate
		SetUserDeparted ChangeApprovers SetConsent`,
}

func TestEveryCommandIsGuardedOrExempt(t *testing.T) {
	exempt := map[string]bool{}
	for _, names := range unguardedCommands {
		for name := range strings.FieldsSeq(names) {
			exempt[name] = true
		}
	}

	admission := testbed.New(t).Engine.Admission
	for _, kind := range command.Kinds() {
		switch guarded := admission.HasLossCheck(kind); {
		case !guarded && !exempt[kind.Name()]:
			t.Errorf("%s has no loss check: call usecase.GuardLoss for it, or list it with its reason", kind.Name())
		case guarded && exempt[kind.Name()]:
			t.Errorf("%s has a loss check: remove its exception", kind.Name())
		}
		delete(exempt, kind.Name())
	}

	for name := range exempt {
		t.Errorf("%s is no command: remove its exception", name)
	}
}

func TestMain(m *testing.M) { testbed.Main(m) }
