package console

import (
	"cryptoserve/api/client"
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
