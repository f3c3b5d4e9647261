package rights

// Action is something a subject may be allowed to do. The names stand in the audit log.
type Action string

// The actions.
const (
	Encrypt        Action = "crypto.encrypt"
	Decrypt        Action = "crypto.decrypt"
	EncryptStream  Action = "crypto.encrypt-stream"
	DecryptStream  Action = "crypto.decrypt-stream"
	EncryptBatch   Action = "crypto.encrypt-batch"
	DecryptBatch   Action = "crypto.decrypt-batch"
	Rewrap         Action = "crypto.rewrap"
	RewrapBatch    Action = "crypto.rewrap-batch"
	DataKey        Action = "crypto.datakey"
	DataKeyWrapped Action = "crypto.datakey-wrapped"
	// MessageKey and OpenMessageKey give out a key with which the caller seals or opens messages by itself.
	MessageKey     Action = "crypto.message-key"
	OpenMessageKey Action = "crypto.message-key-open"
	Sign           Action = "crypto.sign"
	Verify         Action = "crypto.verify"
	MAC            Action = "crypto.mac"
	VerifyMAC      Action = "crypto.mac-verify"
	Encapsulate    Action = "crypto.kem-encapsulate"
	Decapsulate    Action = "crypto.kem-decapsulate"
	Agree          Action = "crypto.agree"
	KeyEncrypt     Action = "crypto.key-encrypt"
	KeyDecrypt     Action = "crypto.key-decrypt"
	// The following use no key of the appliance, only the data in the request.
	Hash           Action = "crypto.hash"
	DeriveKey      Action = "crypto.kdf"
	Random         Action = "crypto.random"
	HashPassword   Action = "crypto.password-hash"
	VerifyPassword Action = "crypto.password-verify"

	ListAlgorithms Action = "algorithm.list"
	ReadFIPS       Action = "system.fips"
	ReadOverview   Action = "system.overview"
	PlanAct        Action = "act.plan" // asks what an act would do, which takes the right to that act too
	ListContexts   Action = "context.list"
	CreateContext  Action = "context.create"
	RotateContext  Action = "context.rotate"
	ListKeys       Action = "key.list"
	ReadKey        Action = "key.read"
	CreateKey      Action = "key.create"
	RotateKey      Action = "key.rotate"
	DisableKey     Action = "key.disable"
	EnableKey      Action = "key.enable"
	CreateImport   Action = "key.import-begin"
	ImportKey      Action = "key.import"
	ListImports    Action = "key.import-list"
	DropImport     Action = "key.import-drop"
	ImportLegacy   Action = "legacy.import"

	ChangeContext  Action = "context.change"
	DisableContext Action = "context.disable"
	EnableContext  Action = "context.enable"
	DeleteContext  Action = "context.delete"
	// ExplainContext resolves layers without making a context.
	ExplainContext Action = "context.explain"

	ListVersions      Action = "key.versions"
	KeyUsage          Action = "key.usage"
	SuspendVersion    Action = "key.suspend"
	ResumeVersion     Action = "key.resume"
	DeactivateVersion Action = "key.deactivate"
	CompromiseVersion Action = "key.compromise"
	DestroyVersion    Action = "key.destroy"
	CancelDestruction Action = "key.destroy-cancel"
	SetMinimumVersion Action = "key.minimum-version"
	SetKeyRotation    Action = "key.rotation"

	ListPolicies Action = "policy.list"
	ReadPolicy   Action = "policy.read"
	CreatePolicy Action = "policy.create"
	ChangePolicy Action = "policy.change"
	DeletePolicy Action = "policy.delete"
	TestPolicy   Action = "policy.test"
	ReplayPolicy Action = "policy.replay" // judges what the audit logs have: for who may test policies and search the logs

	ListTenants    Action = "tenant.list"
	CreateTenant   Action = "tenant.create"
	DisableTenant  Action = "tenant.disable"
	EnableTenant   Action = "tenant.enable"
	DeleteTenant   Action = "tenant.delete"
	RestoreTenant  Action = "tenant.delete-cancel"
	ReadSettings   Action = "settings.read"
	ChangeSettings Action = "settings.change"

	ListApplications    Action = "application.list"
	ReadApplication     Action = "application.read"
	CreateApplication   Action = "application.create"
	RegisterApplication Action = "application.register"
	ChangeApplication   Action = "application.change"
	DisableApplication  Action = "application.disable"
	EnableApplication   Action = "application.enable"
	DeleteApplication   Action = "application.delete"
	ReadTokens          Action = "token.read"
	RotateTokens        Action = "token.rotate"
	RevokeTokens        Action = "token.revoke-all"
	IssueToken          Action = "token.issue"
	RefreshToken        Action = "token.refresh"
	RevokeToken         Action = "token.revoke"
	VerifyToken         Action = "token.verify"

	ListRoles        Action = "role.list"
	ListUsers        Action = "user.list"
	ReadUser         Action = "user.read"
	CreateUser       Action = "user.create"
	ChangeRoles      Action = "user.roles"
	DisableUser      Action = "user.disable"
	EnableUser       Action = "user.enable"
	DeleteUser       Action = "user.delete"
	ResetPassword    Action = "user.password-reset"
	EndUserSessions  Action = "user.sessions-end"
	RemovePasskeys   Action = "user.passkeys-remove" // #nosec G101 -- a name, no credential
	ListInvitations  Action = "invitation.list"
	CreateInvitation Action = "invitation.create"
	DropInvitation   Action = "invitation.drop"
	AcceptInvitation Action = "invitation.accept"

	// Actions on the user's own account.
	WhoAmI         Action = "session.read"
	ListSessions   Action = "session.list"
	EndSession     Action = "session.end"
	ChangePassword Action = "user.password"
	DecideDevice   Action = "device.decide"
	Logout         Action = "session.logout"
	ListPasskeys   Action = "passkey.list"
	AddPasskey     Action = "passkey.add"
	RemovePasskey  Action = "passkey.remove"

	// Sign-in.
	Login         Action = "session.login"
	BeginSignIn   Action = "session.begin-sign-in"
	FinishSignIn  Action = "session.finish-sign-in"
	ListProviders Action = "session.providers"
	CreateDevice  Action = "device.create"
	RedeemDevice  Action = "device.redeem"
	AskPasskey    Action = "session.begin-passkey"
	ShowPasskey   Action = "session.finish-passkey"

	ListApprovals  Action = "approval.list"
	ReadApproval   Action = "approval.read"
	DecideApproval Action = "approval.decide"
	CancelApproval Action = "approval.cancel"

	ReadCluster        Action = "cluster.read"
	InviteMember       Action = "cluster.invite"
	DropJoinInvitation Action = "cluster.invite-cancel"
	ListJoins          Action = "cluster.joins"
	DecideJoin         Action = "cluster.join-decide"
	RemoveMember       Action = "cluster.remove"
	TransferLeadership Action = "cluster.transfer"
	ConfirmClock       Action = "cluster.confirm-clock"
	ReadDigest         Action = "cluster.digest"
	// SearchAudit is reading the audit logs of all nodes.
	SearchAudit Action = "audit.search"
	// ProveAudit is having it proved that a record, whose hash one knows, is in the log.
	ProveAudit       Action = "audit.prove"
	FinaliseVersion  Action = "cluster.finalise"
	ReadMasterKeys   Action = "cluster.master-keys"
	RotateMasterKey  Action = "cluster.master-key-rotate"
	CancelRotation   Action = "cluster.master-key-cancel"
	RetireMasterKey  Action = "cluster.master-key-retire"
	ReplaceAuthority Action = "cluster.ca-rotate"
	SealNode         Action = "node.seal"
	UpgradeNode      Action = "node.upgrade" // restarts it into the program that is installed
	ShutdownCluster  Action = "cluster.shutdown"
	// A node that asks to join has a code, and is no subject.
	RequestJoin  Action = "cluster.join"
	ReadJoin     Action = "cluster.join-read"
	CompleteJoin Action = "cluster.join-complete"
	// ForceNew makes a cluster of one node out of one that has lost its quorum for good.
	ForceNew Action = "cluster.force-new"
	// ResumeCluster unblocks a quorum that cannot rule out a rollback. It is requested on the host of a node.
	ResumeCluster Action = "cluster.resume"

	// Holds keep audit records past their time.
	ListAuditHolds   Action = "audit.hold-list"
	SetAuditHold     Action = "audit.hold-set"
	ReleaseAuditHold Action = "audit.hold-release"

	// Incidents.
	ContainApplication Action = "incident.application"
	ContainPerson      Action = "incident.person"
	ContainNode        Action = "incident.node"
	ContainRecovered   Action = "incident.recovery"

	ListBackups       Action = "backup.list"
	CreateBackup      Action = "backup.create"
	ReadBackup        Action = "backup.read"
	RehearseBackup    Action = "backup.rehearse"
	RestoreBackup     Action = "backup.restore"
	SetBackupSchedule Action = "backup.schedule"

	// The following are done by the appliance itself only. RecoverAccess is asked for on the machine of a node.
	RecoverAccess Action = "access.recover"
	// SetCustodians likewise, and at the first run.
	SetCustodians Action = "cluster.custodians"
	UnsealNode    Action = "node.unseal" // on its machine
	ChangePIN     Action = "node.pin"    // likewise
	UpdateMember  Action = "cluster.member-update"
	// MoveMasterKey is a step of a new master key: a node asks for it, gets it or has it.
	MoveMasterKey     Action = "cluster.master-key-move"
	ActivateMasterKey Action = "cluster.master-key-activate"
	CreateCluster     Action = "cluster.create"
	PurgeTenant       Action = "tenant.purge"
	ShredVersion      Action = "key.shred"
	MergeUsage        Action = "key.usage-merge"
	RemoveAudit       Action = "audit.remove"
	// Request is a call that was refused before it was known what it asked for.
	Request Action = "request"
)
