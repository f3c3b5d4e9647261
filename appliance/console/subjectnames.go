package console

import (
	"context"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// maxSubjectNames is the maximum number of user names, and separately of application names, that are loaded for a
// tenant. Users and applications beyond the limit are displayed by ID.
const maxSubjectNames = 1000

// subjectNames maps the IDs of the tenant's users and applications to their names. The map is empty unless the
// signed-in user may list both.
func (v *request) subjectNames() (map[string]string, error) {
	key := v.user.TenantID
	if !v.can(rbac.ListUsers) || !v.can(rbac.ListApplications) {
		return map[string]string{}, nil
	}
	if known, ok := v.console.names.GetIfPresent(key); ok {
		return known, nil
	}
	names := map[string]string{}
	for u, err := range v.api.AllUsers(v.ctx, &client.Page{Limit: maxSubjectNames}) {
		if err != nil {
			return nil, err
		}
		names[u.ID] = u.Name
	}
	for a, err := range v.api.AllApplications(v.ctx, &client.Page{Limit: maxSubjectNames}) {
		if err != nil {
			return nil, err
		}
		names[a.ID] = a.Name
	}
	v.console.names.Set(key, names)
	return names, nil
}

func isSubjectID(text string) bool {
	hasPrefix := strings.HasPrefix(text, "user_") || strings.HasPrefix(text, "app_")
	return hasPrefix && !strings.ContainsAny(text, " /")
}

// deletionSearches are the terms of deletedName's searches, as their audit records show them.
var deletionSearches = []string{
	"action=" + string(rbac.DeleteUser) + " result=success",
	"action=" + string(rbac.DeleteApplication) + " result=success",
}

// deletedName returns the last name of a deleted user or application, or "". Only the audit log still has it.
func (v *request) deletedName(id string) string {
	if !v.can(rbac.SearchAudit) {
		return ""
	}

	action := rbac.DeleteApplication
	if strings.HasPrefix(id, "user_") {
		action = rbac.DeleteUser
	}

	query := referenceQuery{kind: string(action)}
	if _, loaded := v.references[query]; !loaded {
		v.references[query] = referenceList{names: v.namesDeletedBy(action)}
	}
	return v.references[query].names[id]
}

func (v *request) namesDeletedBy(action rbac.Action) map[string]string {
	ctx, cancel := context.WithTimeout(v.ctx, optionalCallTimeout)
	defer cancel()

	q := wire.AuditQuery{Action: string(action), Result: "success", Limit: maxReferences}
	found, _ := v.api.SearchAudit(ctx, q) // the page works with IDs

	names := map[string]string{}
	for i := range found.Records {
		for _, c := range found.Records[i].Changes {
			if c.Name != "" {
				names[c.ID] = c.Name
			}
		}
	}
	return names
}
