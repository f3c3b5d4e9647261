package entity

import "slices"

// QuotaScope is the unit to which a quota applies. Rejection texts contain these words, so they must not change.
type QuotaScope string

// The scopes of quotas.
const (
	PerCluster     QuotaScope = "cluster"
	PerTenant      QuotaScope = "tenant"
	PerDeveloper   QuotaScope = "developer" // the user who created the records; admins and owners are exempt
	PerWriter      QuotaScope = "writer"    // the application or user that wrote a secret or certificate
	PerStore       QuotaScope = "store"
	PerApplication QuotaScope = "application"
)

// The resources that are not simply the records of one kind. The others are named by the kind's plural noun.
const (
	QuotaKeyVersions    = "key_versions"
	QuotaLoginTokens    = "login_tokens"
	QuotaSecretPaths    = "secret_paths"
	QuotaSecretVersions = "secret_versions"
	QuotaSecretBytes    = "secret_bytes"
	QuotaKMIPObjects    = "kmip_objects"
	QuotaKMIPBytes      = "kmip_bytes"
	QuotaCertificates   = "certificates" // requires cluster protocol version 6
)

// The lifetime caps, which ordinary service fills over the years. Each is reported as a QuotaUsage without a scope,
// because no cluster setting changes it.
const (
	CapMasterKeys       = "master_key_generations" // activated and not retired
	CapMasterKeyNumbers = "master_key_generation_numbers"
	CapVersionsPerKey   = "versions_per_key"
	CapResidentKeys     = "resident_key_limit"
	CapAuditLogs        = "audit_logs_per_node"
)

const (
	// QuotaSection is the section of the cluster settings that holds the quotas.
	QuotaSection = "quotas"
	// QuotaMax is the highest value of any quota.
	QuotaMax = 1 << 40
	// QuotaWarningPercent is the usage at which operators are warned.
	QuotaWarningPercent = 80
)

// Quota declares a limit on stored records that operators can change.
type Quota struct {
	Resource string
	Scope    QuotaScope
	Default  int
}

// Quotas lists the record quotas. The defaults decide the outcomes of commands, so changing one requires a new cluster
// protocol version. A writer or a store may use half of its tenant's default, so that it cannot lock out the others.
var Quotas = []Quota{
	{"tenants", PerCluster, 100_000},
	{"users", PerCluster, 1_000_000},
	{"users", PerTenant, 100_000},
	{"contexts", PerCluster, 1_000_000},
	{"contexts", PerTenant, 100_000},
	{"keys", PerCluster, 1_000_000},
	{"keys", PerTenant, 100_000},
	{QuotaKeyVersions, PerCluster, 10_000_000},
	{QuotaKeyVersions, PerTenant, 2_000_000},
	{"applications", PerCluster, 1_000_000},
	{"applications", PerTenant, 100_000},
	{"applications", PerDeveloper, 500},
	{"issuers", PerCluster, 100_000},
	{"issuers", PerTenant, 100},
	{"bindings", PerCluster, 1_000_000},
	{"bindings", PerTenant, 10_000},
	{"bindings", PerDeveloper, 500},
	{"tokens", PerCluster, 1_000_000},
	{"tokens", PerTenant, 100_000},
	{QuotaLoginTokens, PerApplication, 20_000},
	{"stores", PerCluster, 100_000},
	{"stores", PerTenant, 1000},
	{QuotaSecretPaths, PerCluster, 250_000},
	{QuotaSecretPaths, PerTenant, 50_000},
	{QuotaSecretPaths, PerWriter, 25_000},
	{QuotaSecretVersions, PerCluster, 500_000},
	{QuotaSecretVersions, PerTenant, 100_000},
	{QuotaSecretVersions, PerWriter, 50_000},
	{QuotaSecretBytes, PerCluster, 512 << 20},
	{QuotaSecretBytes, PerTenant, 64 << 20},
	{QuotaSecretBytes, PerWriter, 32 << 20},
	{QuotaKMIPObjects, PerCluster, 1_000_000},
	{QuotaKMIPObjects, PerTenant, 250_000},
	{QuotaKMIPObjects, PerStore, 125_000},
	{QuotaKMIPBytes, PerCluster, 1 << 30},
	{QuotaKMIPBytes, PerTenant, 256 << 20},
	{QuotaKMIPBytes, PerStore, 128 << 20},
	{QuotaCertificates, PerCluster, 100_000},
	{QuotaCertificates, PerTenant, 25_000},
	{QuotaCertificates, PerWriter, 12_500},
}

// Setting returns the name of the quota's cluster setting.
func (q Quota) Setting() string { return QuotaSection + "." + q.Resource + "_per_" + string(q.Scope) }

// Min returns the lowest value that an operator may set.
func (q Quota) Min() int {
	switch q.Resource {
	case "users": // access recovery and a first single sign-on create a user
		return q.Default
	case "contexts": // initial setup creates some before it invites the first operator
		return 100
	default:
		return 1
	}
}

// DefaultQuota returns the default of a quota, or 0 if the resource is unlimited in that scope.
func DefaultQuota(resource string, scope QuotaScope) int {
	if i := slices.IndexFunc(Quotas, func(q Quota) bool { return q.Resource == resource && q.Scope == scope }); i >= 0 {
		return Quotas[i].Default
	}
	return 0
}

// QuotaLimit is the value that an operator has set for a quota.
type QuotaLimit struct {
	Resource string     `cbor:"1,keyasint"`
	Scope    QuotaScope `cbor:"2,keyasint"`
	Limit    int        `cbor:"3,keyasint"`
}

// Quota is like DefaultQuota for the value in effect. s may be nil.
func (s *ClusterSettings) Quota(resource string, scope QuotaScope) int {
	if s != nil {
		for _, q := range s.Quotas {
			if q.Resource == resource && q.Scope == scope {
				return q.Limit
			}
		}
	}
	return DefaultQuota(resource, scope)
}

// QuotaUsage is a quota's value in effect, and the highest usage within its scope.
type QuotaUsage struct {
	Quota
	Limit, Used int
	// Tenant is the name of the tenant with that usage, and Subject the ID of its user, application, key version
	// or node, if any.
	Tenant, Subject string
}

// Name returns the quota's setting, or the name of the lifetime cap.
func (u *QuotaUsage) Name() string {
	if u.Scope == "" {
		return u.Resource
	}
	return u.Setting()
}

// NearlyFull reports whether the usage has reached QuotaWarningPercent.
func (u *QuotaUsage) NearlyFull() bool { return u.Used*100 >= u.Limit*QuotaWarningPercent }
