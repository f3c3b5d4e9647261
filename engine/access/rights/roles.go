package rights

import (
	"slices"

	"cryptoserve/engine/record/directory"
)

// What the roles add to each other.
var (
	// selfActions concern the user's own account; every role has them.
	selfActions = []Action{WhoAmI, ListSessions, EndSession, ChangePassword, DecideDevice, Logout, ListPasskeys, AddPasskey, RemovePasskey, ListRoles, ListAlgorithms,
		ReadFIPS, ReadOverview, PlanAct, ProveAudit}
	// readActions show the records of a tenant.
	readActions = []Action{
		ListContexts, ExplainContext, ListKeys, ReadKey, ListVersions, KeyUsage, ListPolicies, ReadPolicy, TestPolicy, ReadSettings,
		ListApplications, ReadApplication, ReadTokens, VerifyToken, ListApprovals, ReadApproval,
	}
	// ownActions are what a developer may do with applications that they created.
	ownActions = []Action{ChangeApplication, DisableApplication, EnableApplication, DeleteApplication, RotateTokens, RevokeTokens, ContainApplication}
	// developActions make applications.
	developActions = []Action{CreateApplication, RegisterApplication}
	// clusterReadActions show the cluster itself.
	clusterReadActions = []Action{ReadCluster, ListJoins, ReadDigest, ReadMasterKeys}
	// manageActions change the records of a tenant.
	manageActions = slices.Concat(developActions, ownActions, []Action{
		CreateContext, ChangeContext, DisableContext, EnableContext, DeleteContext, RotateContext,
		CreateKey, RotateKey, DisableKey, EnableKey, CreateImport, ListImports, DropImport, ImportKey, ImportLegacy,
		SuspendVersion, ResumeVersion, DeactivateVersion, CompromiseVersion, DestroyVersion, CancelDestruction,
		SetMinimumVersion, SetKeyRotation,
		CreatePolicy, ChangePolicy, DeletePolicy,
		ListUsers, ReadUser, CreateUser, ChangeRoles, DisableUser, EnableUser, DeleteUser, ResetPassword, EndUserSessions, RemovePasskeys,
		ContainPerson,
		ListInvitations, CreateInvitation, DropInvitation,
		DecideApproval, CancelApproval, SearchAudit, ReplayPolicy,
	})
)

// holdActions keep audit records for a case. Who runs the appliance has no part in them: the case may be about them.
var holdActions = []Action{ListAuditHolds, SetAuditHold, ReleaseAuditHold}

// roleActions is the table role x action, which appliance/docs/access.md shows. What it does not list is refused.
var roleActions = map[directory.Role][]Action{
	directory.Viewer:    slices.Concat(selfActions, readActions),
	directory.Developer: slices.Concat(selfActions, readActions, developActions, ownActions),
	directory.Admin:     slices.Concat(selfActions, readActions, manageActions),
	directory.Owner:     slices.Concat(selfActions, readActions, manageActions, holdActions, []Action{ChangeSettings}),
	directory.Operator: slices.Concat(selfActions, []Action{
		ListTenants, CreateTenant, DisableTenant, EnableTenant, DeleteTenant, RestoreTenant, CancelApproval,
		InviteMember, DropJoinInvitation, DecideJoin, RemoveMember, TransferLeadership, FinaliseVersion, SealNode, UpgradeNode, ContainNode, ContainRecovered,
		ShutdownCluster, ConfirmClock,
		RotateMasterKey, CancelRotation, RetireMasterKey, ReplaceAuthority,
		RehearseBackup, RestoreBackup, SetBackupSchedule, CreateBackup,
	}, clusterReadActions, []Action{ListBackups, SearchAudit, ListAuditHolds}),
	directory.Auditor: slices.Concat(selfActions, readActions, []Action{ListTenants, ListUsers, ReadUser, ListInvitations, ListBackups, SearchAudit, ReplayPolicy},
		holdActions, clusterReadActions),
	directory.Backup: slices.Concat(selfActions, []Action{ListBackups, CreateBackup, ReadBackup}),
}

// applianceActions are the actions of the appliance itself.
var applianceActions = []Action{
	CreateCluster, CreateTenant, CreateContext, CreateApplication, CreateUser, IssueToken, RotateContext, RotateKey,
	PurgeTenant, ShredVersion, MergeUsage, CreatePolicy, UpdateMember, CreateBackup, RehearseBackup, RecoverAccess,
	SetCustodians, InviteMember,
	MoveMasterKey, ActivateMasterKey,
}

// UserMay reports whether one of the roles allows the action.
func UserMay(roles []directory.Role, a Action) bool {
	return slices.ContainsFunc(roles, func(r directory.Role) bool { return slices.Contains(roleActions[r], a) })
}

// Mends reports whether one of the roles may repair the tenant or the appliance.
func Mends(roles []directory.Role) bool {
	return slices.ContainsFunc(roles, func(r directory.Role) bool {
		return r == directory.Admin || r == directory.Owner || r == directory.Operator
	})
}

// OnlyOwn reports whether the roles allow the action only for records that the user created.
func OnlyOwn(roles []directory.Role, a Action) bool {
	return slices.Contains(ownActions, a) && UserMay(roles, a) && !slices.ContainsFunc(roles, func(r directory.Role) bool {
		return r != directory.Developer && slices.Contains(roleActions[r], a)
	})
}

// MayGrant reports whether a user with these roles may grant a context to an application: administrators any, developers
// those that are open to them.
func MayGrant(roles []directory.Role, c *directory.Context) bool {
	return slices.Contains(roles, directory.Admin) || slices.Contains(roles, directory.Owner) ||
		slices.Contains(roles, directory.Developer) && c.SelfService
}

// MayExempt reports whether a user with these roles may exempt an application from a safeguard of its tenant: by a grant to
// process with compromised keys, or by a budget of its own.
func MayExempt(roles []directory.Role) bool {
	return slices.Contains(roles, directory.Admin) || slices.Contains(roles, directory.Owner)
}

// MayAssign reports whether a user with these roles may assign or remove a role. Users cannot raise their own rights:
// administrators assign viewer and developer, owners all roles of a tenant, and only operators those of the appliance.
func MayAssign(roles []directory.Role, r directory.Role) bool {
	has := func(r directory.Role) bool { return slices.Contains(roles, r) }
	switch r {
	case directory.Viewer, directory.Developer:
		return has(directory.Admin) || has(directory.Owner)
	case directory.Admin, directory.Owner:
		return has(directory.Owner)
	case directory.Operator, directory.Auditor, directory.Backup:
		return has(directory.Operator)
	default:
		return false
	}
}

// Actions returns the actions of a role, in order of their place in the table.
func Actions(r directory.Role) []Action { return slices.Clone(roleActions[r]) }

// ApplianceMay reports whether the appliance itself may do the action.
func ApplianceMay(a Action) bool { return slices.Contains(applianceActions, a) }
