package command

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/record/keys"
	"cryptoserve/tools/dev/testenv"
)

// notAuthored lists the commands that do not implement Authored, by reason.
var notAuthored = map[string]string{
	"wraps a command, which has its own declarations": `
		Guarded GuardedApplication Once`,
	"may be issued by an application, whose ID it then records": `
		CreateKMIPObjects PutSecret RekeyKMIPObject SetSecretMetadata StoreCertificates`,
	"names a user, but was released without the check": `
		AcceptInvitation AddClientKey CreateApplication CreateInvitation CreateJoinInvitation DecideJoin RecordBackup
		RetireMasterKey SetPassword`,
	"records no author": `
		DeleteSigningObject LabelSigningObject WithdrawVersion
		ActivateMasterKey AddMember AddPasskey AddTransitVersions AskMasterKey BeginMasterKey BeginRestore
		CancelLegacyDestruction CancelRotation ChangeApplication ChangeContext ChangeSettings CompleteJoin
		ConfigureTransitKey ConfirmKeyDeletions ContainApplication ContainNode ContainUser RecordDiskGeneration CreateCluster
		CreateContext CreateDevice CreateKey CreateSession CreateTenant CreateTransitKey CreateUser
		ConfigureSecretStore
		DeleteApplication DeleteBinding DeleteContext DeleteIssuer DeleteOrphanedKey DeletePolicy DeleteSecretStore
		DeleteTenant DeleteTransitKey DeleteUser DestroyKMIPObject DestroyKMIPObjects DestroyLegacy DestroyVersion
		DropImport DropInvitation DropJoinInvitation DropMasterKey EndSession EndSessions FinalizeVersion
		FinishRestore GiveMasterKey HoldMasterKey ImportLegacy LeaseUsage LoseMasterKey MarkKMIPObjectRead MergeUsage
		PostponeDeletions PrepareAuthority PurgeOpaqueTokens PutPolicy RecordCheckpoint RecoverKMIPObject RedeemDevice
		ReleaseAuditHold RemoveClientKey RemoveMember RemovePasskey RenewKMIPCertificate RenewOpaqueToken RequestJoin
		ResealKeys ResetMembers RestoreRecords RevokeAccess RevokeApplicationTokens RevokeCredential RevokeOpaqueToken
		RevokeRefresh RotateContext RotateKey RotateRefresh ScheduleDestruction ScheduleSecretDestruction
		ScheduleTenantDeletion SetAcceptedFinding SetApplicationStatus SetBackupReview SetBackupSchedule
		SetContextStatus SetCustodians SetKeyDisabled
		SetKeyRotation SetMinimumVersion SetSecretDeleted SetStandby SetTenantStatus SetUserRoles SetUserStatus
		SetVersionState ShredLegacy ShredSecrets StartHistory Tick TouchSession UpdateKMIPObject UpdateMember
		SetUserDeparted UseAuthority UsePasskey WaiveStandbys ExpireKMIPLocks RenewHistory ForkAfterLoss ResealSettings
		RecordSubmission`,
}

const completesDestruction = "completes a destruction that was approved when it was scheduled"

// notApprovable lists the commands that do not implement Approvable, by reason. A command that makes stored material
// permanently unobtainable does not belong here.
var notApprovable = map[string]string{
	"wraps a command, which has its own declarations": `
		Guarded GuardedApplication Once`,
	"is part of an approval request": `
		CancelApproval DecideApproval RequestApproval`,
	completesDestruction: `
		DeleteTenant DestroyVersion ShredLegacy ShredSecrets`,
	"cannot wait for approval, so an owner can undo it at any time if destructions need approval": `
		ExpireKMIPLocks UpdateKMIPObject`,
	"keeps the key versions that it replaces": `
		ImportLegacy RekeyKMIPObject`,
	"is rejected until the material is erased": `
		DeleteContext DeleteSecretStore`,
	"is guarded by the dual control of operators": `
		BeginRestore FinishRestore RestoreRecords RetireMasterKey DecideClusterSettings RequestClusterSettings
		SetClusterSettings ChangeApprovers SetConsent`,
	"has no approval rule": `
		DeleteSigningObject LabelSigningObject StoreCertificates WithdrawVersion
		AcceptInvitation ActivateMasterKey AddClientKey AddMember AddPasskey AddTransitVersions AskMasterKey
		BeginMasterKey CancelLegacyDestruction CancelRotation ChangeApplication ChangeContext CompleteJoin
		ConfigureTransitKey ConfirmKeyDeletions ContainApplication ContainNode ContainUser RecordDiskGeneration
		CreateApplication CreateBinding CreateCluster CreateContext CreateDevice CreateImport CreateInvitation
		CreateIssuer CreateJoinInvitation CreateKMIPObjects CreateOpaqueToken CreateRefresh CreateSecretStore ConfigureSecretStore
		CreateServiceUser CreateSession CreateTenant CreateTransitKey CreateUser DecideDevice DecideJoin
		DeleteApplication DeleteBinding DeleteIssuer DeleteOrphanedKey DeletePolicy DeleteUser DropImport
		DropInvitation DropJoinInvitation DropMasterKey EndSession EndSessions FinalizeVersion
		GiveMasterKey HoldMasterKey ImportSecret IssueCredential LeaseUsage LoseMasterKey MarkKMIPObjectRead
		MergeUsage PostponeDeletions PrepareAuthority PurgeOpaqueTokens PutPolicy PutSecret RecordBackup
		RecordCheckpoint RecoverKMIPObject RedeemDevice ReleaseAuditHold RemoveClientKey RemoveMember RemovePasskey
		RenewKMIPCertificate RenewOpaqueToken RequestJoin ResealKeys ResetMembers RevokeAccess RevokeApplicationTokens
		RevokeCredential RevokeOpaqueToken RevokeRefresh RotateContext RotateRefresh SetApplicationKey
		SetAcceptedFinding SetApplicationStatus SetAuditHold SetBackupReview SetBackupSchedule
		SetContextStatus SetCustodians SetIssuerKeys
		SetKeyDisabled SetKeyRotation SetMinimumVersion SetPassword SetSecretDeleted SetSecretMetadata SetStandby
		SetTenantStatus SetUserRoles SetUserStatus SetVersionState StartHistory Tick TouchSession
		UpdateMember SetUserDeparted UseAuthority UsePasskey WaiveStandbys RenewHistory ForkAfterLoss ResealSettings
		RecordSubmission`,
}

// checkDeclared requires every command either to implement I or to be listed in exceptions.
func checkDeclared[I any](t *testing.T, exceptions map[string]string) {
	t.Helper()
	listed := map[string]bool{}
	for _, names := range exceptions {
		for name := range strings.FieldsSeq(names) {
			listed[name] = true
		}
	}
	declaration := reflect.TypeFor[I]()
	for _, kind := range Kinds() {
		if declared := kind.Implements(declaration); declared == listed[kind.Name()] {
			t.Errorf("%s implements %s: %t, is listed as an exception: %[3]t; exactly one must be true", kind.Name(), declaration.Name(), declared)
		}
		delete(listed, kind.Name())
	}
	for name := range listed {
		t.Errorf("the exception %s is not a command", name)
	}
}

func TestEveryCommandDeclaresItsAuthor(t *testing.T) {
	testenv.Convention(t)
	checkDeclared[Authored](t, notAuthored)
	all := slices.AppendSeq(slices.Clone(examples[1:]), maps.Values(extendedExamples))
	for _, kind := range Kinds() {
		if kind.Implements(reflect.TypeFor[Authored]()) &&
			!slices.ContainsFunc(all, func(c Command) bool { return reflect.TypeOf(c) == kind && AuthorOf(c) != "" }) {
			t.Errorf("no example of %s has an author", kind.Name())
		}
	}
}

func TestEveryCommandDeclaresItsApprovalAndImpact(t *testing.T) {
	testenv.Convention(t)
	checkDeclared[Approvable](t, notApprovable)
	for _, c := range examples[1:] {
		a, ok := c.(Approvable)
		if !ok {
			continue
		}
		if impact := a.Impact(); impact.Operation == "" || impact.Target == "" {
			t.Errorf("%T has the impact %+v", c, impact)
		}
		if action, tenant := a.Approval(); (action == "") != (tenant == "") {
			t.Errorf("%T has the action %q in tenant %q", c, action, tenant)
		}
	}
}

func TestEveryCommandDeclaresItsWaitingPeriod(t *testing.T) {
	testenv.Convention(t)
	for _, kind := range Kinds() {
		_, waits := kind.FieldByName("Wait")
		value := reflect.New(kind).Elem()
		value.Set(reflect.ValueOf(examples[kindNumbers[kind]]))
		d, ok := value.Interface().(Delayed)
		if ok != waits {
			t.Errorf("%s has a Wait field: %t, implements Delayed: %t", kind.Name(), waits, ok)
		}
		if !ok || !waits {
			continue
		}
		if _, ok := d.(Approvable); !ok {
			t.Errorf("%s has a waiting period, but cannot require approval", kind.Name())
		}
		if want := time.Duration(value.FieldByName("Wait").Int()) * time.Millisecond; d.WaitingPeriod() != want {
			t.Errorf("%s waits %v, want %v", kind.Name(), d.WaitingPeriod(), want)
		}
		value.FieldByName("At").SetInt(7)
		if got := d.StartingAt(7); !reflect.DeepEqual(got, value.Interface()) {
			t.Errorf("StartingAt(7) = %+v, want %+v", got, value.Interface())
		}
	}
}

func TestCancellationsAndGeneratedKeysNeedNoApproval(t *testing.T) {
	generated := keys.Version{Tenant: tenantID, KeyName: "signer"}
	for _, c := range []Command{
		ScheduleDestruction{Tenant: tenantID, Cancel: true}, ScheduleTenantDeletion{Tenant: tenantID, Cancel: true},
		ScheduleSecretDestruction{Secret: secretRef, Cancel: true}, CreateKey{Version: generated}, RotateKey{Version: generated},
	} {
		if action, tenant := ApprovalOf(c); action != "" || tenant != "" || ImpactOf(c) != (Impact{}) {
			t.Errorf("%T has the action %q in tenant %q, and the impact %+v", c, action, tenant, ImpactOf(c))
		}
	}
}
