package console

import (
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// view is a read-only page. A view with a group is a tab of that sidebar entry for users who have its permission.
type view struct {
	path        string
	group, name string
	permission  rbac.Action
	show        handler
	features    []string // if set, the tab appears only with one of these features
}

func (v *view) url() string { return basePath + "/" + strings.TrimSuffix(v.path, "{$}") }

func (v *view) handler() handler {
	return func(r *request) (*page, error) {
		r.permission = v.permission
		return v.show(r)
	}
}

// views returns all read-only pages in navigation order.
func views() []view {
	kmip, keyStores := []string{wire.FeatureKMIP}, []string{wire.FeatureKeyStores}
	secrets := []string{wire.FeatureSecrets, wire.FeatureKMIP} // KMIP stores are secret stores
	return []view{
		{path: "{$}", group: "Dashboard", name: "Dashboard", permission: rbac.ReadOverview, show: overviewPage},
		{path: "approvals", group: "Approvals", name: "Approvals", permission: rbac.ListClusterRequests, show: approvalsPage},
		{path: "contexts", group: "Contexts", name: "Contexts", permission: rbac.ListContexts, show: contextsPage},
		{path: "keys", group: "Keys", name: "Keys", permission: rbac.ListKeys, show: keysPage},
		{path: "kmip-objects", group: "Keys", name: "KMIP objects", permission: rbac.ListKMIPObjects, show: kmipObjectsPage, features: kmip},
		{path: "key-stores", group: "Keys", name: "Key stores", permission: rbac.ListStores, show: keyStoresPage, features: keyStores},
		{path: "old-keys", group: "Keys", name: "Old keys in use", permission: rbac.KeyUsage, show: legacyKeysPage},
		{path: "inventory", group: "Keys", name: "Inventory", permission: rbac.ReadInventory, show: inventoryPage},
		{path: "secret-stores", group: "Secrets", name: "Secret stores", permission: rbac.ListSecretStores, show: secretStoresPage, features: secrets},
		{path: "policies", group: "Policies", name: "Policies", permission: rbac.ListPolicies, show: policiesPage},
		{path: "applications", group: "Applications", name: "Applications", permission: rbac.ListApplications, show: applicationsPage},
		{path: "kmip-clients", group: "Applications", name: "KMIP clients", permission: rbac.ListKMIPClients, show: kmipClientsPage, features: kmip},
		{path: "issuers", group: "Applications", name: "Trusted issuers", permission: rbac.ListIssuers, show: issuersPage},
		{path: "users", group: "Users", name: "Users", permission: rbac.ListUsers, show: usersPage},
		{path: "roles", group: "Users", name: "Roles", permission: rbac.ListRoles, show: rolesPage},
		{path: "audit", group: "Audit log", name: "Audit log", permission: rbac.SearchAudit, show: auditPage},
		{path: "usage", group: "Audit log", name: "Usage", permission: rbac.ReadUsage, show: usagePage},
		{path: "holds", group: "Audit log", name: "Legal holds", permission: rbac.ListAuditHolds, show: holdsPage},
		{path: "nodes", group: "Cluster", name: "Nodes", permission: rbac.ReadCluster, show: nodesPage},
		{path: "procedures", group: "Cluster", name: "Procedures", permission: rbac.ReadCluster, show: proceduresPage},
		{path: "certificates", group: "Cluster", name: "Certificates", permission: rbac.ReadCluster, show: certificatesPage},
		{path: "monitoring", group: "Cluster", name: "Monitoring", permission: rbac.ReadCluster, show: monitoringPage},
		{path: "tokens", group: "HSMs", name: "HSMs", permission: rbac.ReadCluster, show: hsmPage},
		{path: "master-keys", group: "HSMs", name: "Master keys", permission: rbac.ReadMasterKeys, show: masterKeysPage},
		{path: "hsm-keys", group: "HSMs", name: "Keys in HSMs", permission: rbac.ListHSMKeys, show: hsmKeysPage},
		{path: "backups", group: "Backups", name: "Backups", permission: rbac.ListBackups, show: backupsPage},
		{path: "settings", group: "Settings", name: "Limits and approvals", permission: rbac.ReadSettings, show: settingsPage},
		{path: "cluster-settings", group: "Settings", name: "Cluster settings", permission: rbac.ReadClusterSettings, show: clusterSettingsPage},
		{path: "tenants", group: "Settings", name: "Tenants", permission: rbac.ListTenants, show: tenantsPage},
		{path: "algorithms", group: "Settings", name: "Algorithms and FIPS", permission: rbac.ListAlgorithms, show: algorithmsPage},
		{path: "api", permission: rbac.WhoAmI, show: apiIndexPage},
		{path: "account", permission: rbac.WhoAmI, show: accountPage},
		{path: "cluster-settings/{group}", permission: rbac.ReadClusterSettings, show: settingsGroupPage},
		{path: "approvals/{id}", permission: rbac.ReadApproval, show: approvalPage},
		{path: "tenant-deletions/{id}", permission: rbac.ListTenants, show: tenantDeletionPage},
		{path: "nodes/{id}", permission: rbac.ReadCluster, show: nodePage},
		{path: "procedures/restart", permission: rbac.ReadCluster, show: restartPage},
		{path: "procedures/upgrade", permission: rbac.ReadCluster, show: upgradePage},
		{path: "procedures/replace", permission: rbac.ListJoins, show: replacePage},
		{path: "procedures/switchover", permission: rbac.ReadCluster, show: switchoverPage},
		{path: "procedures/lost-writes", permission: rbac.ListBackups, show: lostWritesPage},
		{path: "procedures/fips", permission: rbac.CheckFIPS, show: fipsCheckPage},
		{path: "support-bundle", permission: rbac.ReadCluster, show: supportBundleFile},
		{path: "contexts/{name}", permission: rbac.ListContexts, show: contextPage},
		{path: "contexts/{name}/certificates", permission: rbac.ListSigningObjects, show: contextCertificatesPage},
		{path: "contexts/{name}/certificates/{id}", permission: rbac.ListSigningObjects, show: certificateFile},
		{path: "keys/{name}", permission: rbac.ReadKey, show: keyPage},
		{path: "key-stores/{name}", permission: rbac.DiscoverKeys, show: keyStorePage},
		{path: "secret-stores/{name}", permission: rbac.ListSecrets, show: secretStorePage},
		{path: "secret-stores/{name}/{path...}", permission: rbac.ReadSecretMetadata, show: secretPage},
		{path: "kmip-objects/{id}", permission: rbac.ReadKMIPObject, show: kmipObjectPage},
		{path: "versions/{id}", permission: rbac.ListVersions, show: versionPage},
		{path: "policies/{name}", permission: rbac.ReadPolicy, show: policyPage},
		{path: "applications/{id}", permission: rbac.ReadApplication, show: applicationPage},
		{path: "users/{id}", permission: rbac.ReadUser, show: userPage},
		{path: "audit/record", permission: rbac.SearchAudit, show: recordPage},
		{path: "audit/proof", show: proofFile},
		{path: "audit/policy", show: policyFile},
		{path: "usage/{month}", permission: rbac.ReadUsage, show: usageFile},
		{path: "api/{id}", show: apiOperationPage},
		{path: "search", show: searchPage},
		{path: "suggestions/{kind}", show: suggestionsFile},
		{path: "elements", show: elementsPage},
	}
}
