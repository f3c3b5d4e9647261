package engine_test

// contextParsers are the functions that both context handlers call.
const contextParsers = " server.parseFormatAndRotation server.parseConsistency server.parseClientKeySeconds " +
	"server.parseAlgorithmPolicy"

// settingsTypes lists the structs that a record's settings pass through, between a client and the replicated state.
// TestNoCopyForgetsASetting finds the functions that copy them, so an entry holds only the exceptions.
var settingsTypes = map[string]settingsType{
	// Contexts.
	"entity.Context": {
		other: "Tenant Name Derivation ActiveKey Versions CreatedAt MinimumVersion MinimumFloor Revision Transit " +
			"FormerName EarlierKeysExpire LookupKey Reserved DisabledByManifest Stamps",
		omits: map[string]string{
			"contexts.Service.applyContextSpec":                                                                              "Status",                                    // it has its own operation
			"entity.Context.InheritSettings entity.Context.SetAlgorithmPolicy":                                               "Algorithm Format RotationDays ScheduleSet", // the new key has its own
			"state.planner.restrictContext state.mergeContext state.copyRotationPeriod entity.Context.NarrowAlgorithmPolicy": "Layers",                                    // policies read it
		},
		notCopies: "transit.Service.newTransitRecords manifest.planner.contextRecord",
	},
	"contexts.ContextSpec": {
		omits: map[string]string{
			"server.parseContextSpec" + contextParsers:     "",
			"server.Server.updateContext" + contextParsers: "Name Derivation", // immutable
		},
		notCopies: "contexts.DefaultContexts",
	},
	"wire.Context": {other: "Warnings"},
	"wire.CreateContextRequest": {
		omits: map[string]string{
			"console.createContext": "Format Derivation AlgorithmPolicy Consistency ClientKeySeconds", // the form uses the defaults
		},
	},
	"wire.ChangeContextRequest": {
		omits: map[string]string{
			"console.unchangedContext":             "Algorithm Format Force", // the server keeps the first two
			"cryptoserve.app.contextChangeCommand": "Algorithm Format",
		},
		notCopies: "console.parseContextChange cryptoserve.contextOptions.register",
	},
	"wire.AlgorithmPolicy": {},
	"manifest.Context":     {notCopies: "manifest.planner.planContext"},

	// Data classification.
	"classify.Layers":         {},
	"classify.DataIdentity":   {},
	"classify.Regulatory":     {notCopies: "classify.Defaults"},
	"classify.Residency":      {},
	"classify.Retention":      {},
	"classify.ThreatModel":    {notCopies: "classify.Defaults classify.threat"},
	"classify.AccessPatterns": {notCopies: "classify.Defaults"},
	"wire.Layers":             {notCopies: "console.parseLayers"},
	"wire.DataIdentity":       {notCopies: "console.parseLayers"},
	"wire.Regulatory":         {},
	"wire.DataResidency":      {},
	"wire.Retention":          {},
	"wire.ThreatModel":        {},
	"wire.AccessPatterns":     {},

	// Named keys and transit keys.
	"keys.NamedKey": {
		other: "Tenant Name Context Purpose Algorithm Protection ActiveKey Versions CreatedAt CreatedBy MinimumVersion " +
			"MinimumFloor Adopted FormerName Reserved DisabledByManifest Stamps",
		omits: map[string]string{
			"namedkeys.Service.NewNamedKey": "Disabled RotationDays", // they have their own operations
			"state.mergeNamedKey":           "Description",           // immutable
		},
		notCopies: "state.takeNamedKey",
	},
	"namedkeys.KeySpec": {notCopies: "namedkeys.Service.adoptionCommand signingobjects.Service.newKey"},
	"wire.Key":          {},
	"wire.CreateKeyRequest": {
		other: "Name",
		omits: map[string]string{
			"console.keyOperations": "Purpose", // the algorithm implies it
		},
	},
	"manifest.Key": {notCopies: "manifest.planner.planKey"},
	"entity.TransitKey": {
		other: "Type Derived Convergent KeyBytes Deleted Recreated CreatedBy Origin",
		omits: map[string]string{
			"state.planner.restrictContext state.mergeContext state.copyTransitSchedule": "",
		},
		notCopies: "state.takeContext state.planner.withTransitSettings",
	},
	"transit.KeySpec":             {other: "OnFirstUse", notCopies: "vault.Adapter.createOnFirstUse transit.Import.spec"},
	"transit.KeyConfig":           {},
	"command.ConfigureTransitKey": {},
	"wire.TransitProperties":      {},
	"manifest.TransitKey":         {},

	// Policies.
	"entity.Policy":       {other: "Tenant Name CreatedAt UpdatedAt Editor Stamps", notCopies: "manifest.planner.checkPolicy"},
	"policies.PolicySpec": {notCopies: "policies.DefaultPolicies policies.Service.replayPolicy"},
	"wire.Policy":         {other: "Revision CreatedAt UpdatedAt Warnings"},
	"wire.PolicySpec":     {other: "Revision", notCopies: "cryptoserve.policyOptions.register"},
	"manifest.Policy":     {notCopies: "manifest.planner.planPolicy"},

	// Applications.
	"entity.Application": {
		other: "ID Tenant Name Environment Status CreatedAt CreatedBy KeyID PublicKey SealedKey Certificate NotBefore " +
			"Proved DisabledByAdmin RevokedByAdmin ClientKeys ClientKeysAdded TokensIssued KMIPCertificate KeyIssuedBy " +
			"CertificateIssuedBy OnlyRestored Rekeyed Contained Overlap Editor DisabledByManifest Withdrawn Stamps",
		omits: map[string]string{
			"applications.Service.ChangeApplication entity.Application.SetPatternGrants": "",
			"state.changeApplication entity.Application.SetPatternGrants":                "",
			"state.mergeApplication": "Team", // policies read it
		},
		notCopies: "state.planner.withValidReferences impact.planRevokeGrant impact.Facts.fullGrant rbac.singleGrants",
	},
	"applications.ApplicationSpec": {
		notCopies: "devnode.populate devnode.writeVaultToken devnode.tokenApplicationSpec " +
			"applications.Service.EnrollKMIPClient applications.Service.buildRegistration",
	},
	"applications.ApplicationChange": {},
	"command.ChangeApplication":      {},
	"wire.Application":               {other: "Warnings RemainingAccess"},
	"wire.CreateApplicationRequest": {
		other: "ApplicationKey ClientKey Keyless",
		omits: map[string]string{
			"cryptoserve.app.appCreateCommand cryptoserve.grantsOption.addTo": "",
		},
		notCopies: "sdk.Config.requestCredential console.createApplication",
	},
	"wire.ChangeApplicationRequest": {other: "Revision", notCopies: "devnode.resetGrants"},
	"manifest.Application":          {notCopies: "manifest.planner.deferGrants manifest.Application.sortGrants manifest.Application.setGrants"},

	// Grants.
	"entity.Grant": {
		other: "Context Unreviewed",
		omits: map[string]string{
			"entity.Application.EffectiveGrant": "NamedKeys", // ForNamedKey applies the limit first
			"entity.GrantEntitlements":          "NamedKeys", // a prefix grant has no such limit
		},
		notCopies: "devnode.populate state.updatedAdminRevocations diff.prefixPermissions applications.Service.buildRegistration " +
			"grantspec.onNamedKeys manifest.permissionsOf impact.Facts.fullGrant",
	},
	"entity.PrefixGrant":   {notCopies: "devnode.writeVaultToken devnode.tokenApplicationSpec impact.Facts.fullGrant"},
	"entity.SecretGrant":   {},
	"entity.SigningGrant":  {},
	"entity.PatternGrants": {notCopies: "state.planner.narrowGrants"},
	"entity.Budget":        {},
	"grantspec.Spec": {
		other: "Name Store",
		omits: map[string]string{
			"grantspec.Lists.Specs grantspec.SigningSpec": "",
			"grantspec.Add":           "ManageSigning NamedKeys", // the first is part of the grant's identity, and Confirm sets the second
			"manifest.copyPermission": "NamedKeys",               // holdBackNamedKeys sets it
			"manifest.planner.narrow": "NamedKeys",               // the current limit stays
		},
		notCopies: "console.grantOperation cryptoserve.grantsOption.addTo cryptoserve.namedGrant cryptoserve.app.appGrantCommand " +
			"manifest.planner.holdBackNamedKeys",
	},
	"grantspec.Lists":   {},
	"wire.Grant":        {notCopies: "console.createApplication"},
	"wire.PrefixGrant":  {notCopies: "devnode.resetGrants"},
	"wire.SecretGrant":  {},
	"wire.SigningGrant": {},
	"wire.Budget":       {},

	// Workload identity.
	"entity.WorkloadIssuer":     {other: "ID Tenant CreatedAt UpdatedBy UpdatedAt KeysRevoked Withdrawn Stamps"},
	"entity.WorkloadBinding":    {other: "Stamps"},
	"entity.BindingSpec":        {notCopies: "manifest.planner.checkBinding"},
	"applications.IssuerSpec":   {},
	"wire.Issuer":               {other: "Warnings"},
	"wire.CreateIssuerRequest":  {},
	"wire.SetIssuerKeysRequest": {},
	"wire.Binding":              {},
	"wire.CreateBindingRequest": {},
	"manifest.Issuer":           {},
	"manifest.Binding":          {notCopies: "manifest.Binding.workloads"},

	// Secrets and KMIP objects.
	"entity.SecretStore": {
		other: "Tenant Name ID CreatedAt CreatedBy KMIP Unversioned PrunedThrough MergedIDs Stamps",
		omits: map[string]string{
			"state.mergeStore": "Retention", // raiseVersionLimit merges it
		},
	},
	"entity.Secret": {
		other: "SecretRef Versions CreatedAt CreatedBy UpdatedAt Removed RemovedThrough KMIP Reserved Erasures Locks " +
			"LocksDueAt FirstPath Erased Imported ReturnedAt RestoredAside Origin Stamps",
		omits: map[string]string{
			"state.planner.mergeSecret": "Labels Retention", // taken together from a newer backup
		},
	},
	"entity.SecretRetention": {notCopies: "entity.SecretStore.RetentionOf state.raiseVersionLimit"},
	"entity.RetentionChange": {},
	"secrets.Metadata":       {},
	"secrets.MetadataChange": {
		other: "Merge Remove MustExist",
		omits: map[string]string{
			"vault.Adapter.setSecretMetadata vault.Adapter.patchSecretMetadata": "",
		},
	},
	"command.ConfigureSecretStore": {},
	"command.SetSecretMetadata":    {},
	"wire.SecretStore":             {},
	"wire.SecretMetadata":          {},
	"wire.ChangeSecretMetadataRequest": {
		omits: map[string]string{
			"console.changeSecretMetadata": "MaxVersions", // the server keeps it
		},
	},
	"entity.KMIPObject": {
		other: "Revision ObjectMaterial State CompromisedAt CompromiseOccurredAt RevocationCode RevocationMessage " +
			"DestroyedAt Erased UsageMask AlwaysSensitive NeverExtractable Fresh",
		omits: map[string]string{
			"state.planner.mergeObject state.withRevocationOf": "ProcessStartAt ProtectStopAt Names Links Attributes", // taken together from a newer backup
		},
		notCopies: "kmip.attribute.remove entity.KMIPObject.Clone entity.ObjectLock.Lists entity.KMIPObject.ListsWithout entity.KMIPObject.withListsOf entity.lockRules " +
			"kmipobjects.Import.object",
	},

	// Users and tenants.
	"entity.User": {
		other: "ID Tenant Name Email DisplayName Issuer Subject Service CreatedAt Revision Password PasswordBy Passkeys " +
			"Controls Departed VouchedAt Vouched Rekeyed Contained OwnSince AccessEnded InitialPassword Unmanaged Stamps",
	},
	"wire.User":                  {other: "RemainingAccess"},
	"wire.ChangePasswordRequest": {other: "Session", notCopies: "cryptoserve.app.promptForPasskeys"},
	"entity.Tenant": {
		other:     "ID Name CreatedAt FirstUser DefaultPending ConsentEnded Stamps",
		notCopies: "state.disableDeletedTenant state.scheduleTenantDeletion",
	},
	"entity.Settings": {other: "Revision"},
	"wire.Settings": {
		other: "Revision Providers DeletedNames RemainingAccess",
		omits: map[string]string{
			"manifest.planner.settingsChange": "AllowedProviders", // the server keeps it
		},
		notCopies: "server.Server.updateSettings console.changeSettings",
	},
	"wire.ChangeSettingsRequest": {},
	"manifest.Settings":          {notCopies: "manifest.planner.checkPrerequisites"},

	// The cluster.
	"entity.BackupSchedule":             {other: "Revision", notCopies: "config.Config.DefaultBackupSchedule"},
	"wire.BackupSchedule":               {other: "Revision", notCopies: "console.initialSchedule"},
	"wire.ChangeClusterSettingsRequest": {other: "DryRun Confirm Force"},
}
