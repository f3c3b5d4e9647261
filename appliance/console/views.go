package console

import (
	"strings"

	"cryptoserve/engine/access/rbac"
)

// view is a read-only page. A view with a group appears in the navigation for users who have its permission.
type view struct {
	path        string
	group, name string
	permission  rbac.Action
	show        handler
}

func (v *view) handler() handler {
	return func(r *request) (*page, error) {
		r.permission = v.permission
		return v.show(r)
	}
}

// views returns all read-only pages in navigation order.
func views() []view {
	return []view{
		{path: "{$}", group: "Overview", name: "Dashboard", permission: rbac.ReadOverview, show: overviewPage},
		{path: "approvals", group: "Overview", name: "Approvals", permission: rbac.ListApprovals, show: approvalsPage},
		{path: "nodes", group: "Cluster", name: "Nodes", permission: rbac.ReadCluster, show: nodesPage},
		{path: "cluster-settings", group: "Cluster", name: "Cluster settings", permission: rbac.ReadClusterSettings, show: clusterSettingsPage},
		{path: "backups", group: "Cluster", name: "Backups", permission: rbac.ListBackups, show: backupsPage},
		{path: "certificates", group: "Cluster", name: "Certificates", permission: rbac.ReadCluster, show: certificatesPage},
		{path: "tokens", group: "Cluster", name: "HSMs", permission: rbac.ReadCluster, show: hsmPage},
		{path: "hsm-keys", group: "Cluster", name: "Keys in HSMs", permission: rbac.ListHSMKeys, show: hsmKeysPage},
		{path: "master-keys", group: "Cluster", name: "Master keys", permission: rbac.ReadMasterKeys, show: masterKeysPage},
		{path: "tenants", group: "Cluster", name: "Tenants", permission: rbac.ListTenants, show: tenantsPage},
		{path: "contexts", group: "Keys", name: "Contexts", permission: rbac.ListContexts, show: contextsPage},
		{path: "keys", group: "Keys", name: "Named keys", permission: rbac.ListKeys, show: keysPage},
		{path: "key-stores", group: "Keys", name: "Key stores", permission: rbac.ListStores, show: keyStoresPage},
		{path: "secret-stores", group: "Keys", name: "Secret stores", permission: rbac.ListSecretStores, show: secretStoresPage},
		{path: "kmip-objects", group: "Keys", name: "KMIP objects", permission: rbac.ListKMIPObjects, show: kmipObjectsPage},
		{path: "old-keys", group: "Keys", name: "Old keys in use", permission: rbac.KeyUsage, show: legacyKeysPage},
		{path: "inventory", group: "Keys", name: "Inventory", permission: rbac.ReadInventory, show: inventoryPage},
		{path: "policies", group: "Keys", name: "Policies", permission: rbac.ListPolicies, show: policiesPage},
		{path: "applications", group: "Access", name: "Applications", permission: rbac.ListApplications, show: applicationsPage},
		{path: "kmip-clients", group: "Access", name: "KMIP clients", permission: rbac.ListKMIPClients, show: kmipClientsPage},
		{path: "issuers", group: "Access", name: "Trusted issuers", permission: rbac.ListIssuers, show: issuersPage},
		{path: "users", group: "Access", name: "Users", permission: rbac.ListUsers, show: usersPage},
		{path: "roles", group: "Access", name: "Roles", permission: rbac.ListRoles, show: rolesPage},
		{path: "audit", group: "Audit", name: "Audit log", permission: rbac.SearchAudit, show: auditPage},
		{path: "holds", group: "Audit", name: "Legal holds", permission: rbac.ListAuditHolds, show: holdsPage},
		{path: "usage", group: "Audit", name: "Usage", permission: rbac.SearchAudit, show: usagePage},
		{path: "settings", group: "Settings", name: "Limits and approvals", permission: rbac.ReadSettings, show: settingsPage},
		{path: "algorithms", group: "Settings", name: "Algorithms and FIPS", permission: rbac.ListAlgorithms, show: algorithmsPage},
		{path: "api", group: "Settings", name: "API reference", permission: rbac.WhoAmI, show: apiIndexPage},
		{path: "account", group: "Settings", name: "Account", permission: rbac.WhoAmI, show: accountPage},
		{path: "approvals/{id}", permission: rbac.ReadApproval, show: approvalPage},
		{path: "nodes/{id}", permission: rbac.ReadCluster, show: nodePage},
		{path: "contexts/{name}", permission: rbac.ListContexts, show: contextPage},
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
		{path: "usage/{month}", permission: rbac.SearchAudit, show: usageFile},
		{path: "api/{id}", show: apiOperationPage},
		{path: "search", show: searchPage},
		{path: "suggestions/{kind}", show: suggestionsFile},
		{path: "elements", show: elementsPage},
	}
}

type menuGroup struct {
	Name  string
	Links []menuLink
}

type menuLink struct {
	Text, URL string
	Current   bool
}

func menu(v *request) []menuGroup {
	var groups []menuGroup
	for _, view := range views() {
		if view.group == "" || !v.can(view.permission) {
			continue
		}
		if len(groups) == 0 || groups[len(groups)-1].Name != view.group {
			groups = append(groups, menuGroup{Name: view.group})
		}
		g := &groups[len(groups)-1]
		to := basePath + "/" + strings.TrimSuffix(view.path, "{$}")
		g.Links = append(g.Links, menuLink{
			Text: view.name, URL: to, Current: v.r.URL.Path == to || view.path != "{$}" && strings.HasPrefix(v.r.URL.Path, to+"/"),
		})
	}
	return groups
}
