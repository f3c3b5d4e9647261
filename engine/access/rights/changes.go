package rights

var (
	// changes are the acts that people look for who want to know what is different: no use of keys, no reading, no sign-ins and tokens as
	// they come and go, and nothing that the appliance does by itself all the time.
	changes = []Action{
		CreateContext, RotateContext, ChangeContext, DisableContext, EnableContext, DeleteContext,
		CreateKey, RotateKey, DisableKey, EnableKey, ImportKey, ImportLegacy, SuspendVersion, ResumeVersion, DeactivateVersion, CompromiseVersion,
		DestroyVersion, CancelDestruction, ShredVersion, SetMinimumVersion, SetKeyRotation,
		CreatePolicy, ChangePolicy, DeletePolicy,
		CreateTenant, DisableTenant, EnableTenant, DeleteTenant, RestoreTenant, PurgeTenant, ChangeSettings,
		CreateApplication, RegisterApplication, ChangeApplication, DisableApplication, EnableApplication, DeleteApplication, RotateTokens, RevokeTokens, RevokeToken,
		CreateUser, ChangeRoles, DisableUser, EnableUser, DeleteUser, ResetPassword, EndUserSessions, ChangePassword, AddPasskey, RemovePasskey, RemovePasskeys,
		CreateInvitation, DropInvitation, AcceptInvitation, DecideApproval, CancelApproval,
		InviteMember, DropJoinInvitation, RequestJoin, DecideJoin, CompleteJoin, RemoveMember, TransferLeadership, ConfirmClock, FinaliseVersion, RotateMasterKey,
		CancelRotation,
		RetireMasterKey, ActivateMasterKey, ReplaceAuthority, SealNode, UnsealNode, UpgradeNode, ChangePIN, ForceNew, CreateCluster, SetCustodians, RecoverAccess,
		ShutdownCluster, ResumeCluster,
		ContainApplication, ContainPerson, ContainNode, ContainRecovered, RestoreBackup, SetBackupSchedule, RemoveAudit,
		SetAuditHold, ReleaseAuditHold,
	}
	// signIns begin the session of a person.
	signIns = []Action{Login, ShowPasskey, FinishSignIn, RedeemDevice, AcceptInvitation}
)

// Changes returns the names of the acts that change something.
func Changes() []string { return names(changes) }

// SignIns returns the names of the acts that begin the session of a person.
func SignIns() []string { return names(signIns) }

func names(actions []Action) []string {
	list := make([]string, 0, len(actions))
	for _, a := range actions {
		list = append(list, string(a))
	}
	return list
}
