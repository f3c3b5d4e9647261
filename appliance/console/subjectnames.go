package console

import (
	"cryptoserve/api/client"
	"cryptoserve/engine/access/rbac"
)

// maxSubjectNames limits the number of users, and of applications, whose names are loaded. Any others are displayed by
// ID.
const maxSubjectNames = 1000

// subjectNames maps the IDs of the tenant's subjects to their names, if the user may list them.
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
