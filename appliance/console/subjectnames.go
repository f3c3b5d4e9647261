package console

import (
	"cryptoserve/api/client"
	"cryptoserve/engine/access/rights"
)

// namesAtMost is for how many people, and applications, names are shown where records have ids. Those after them keep their ids.
const namesAtMost = 1000

// names returns what the subjects of the person's tenant are called, by id, as far as the person may list them.
func (v *visit) names() (map[string]string, error) {
	key := v.who.TenantID
	if !v.may(rights.ListUsers) || !v.may(rights.ListApplications) {
		return map[string]string{}, nil
	}
	if known, ok := v.console.names.GetIfPresent(key); ok {
		return known, nil
	}
	names := map[string]string{}
	for u, err := range v.api.AllUsers(v.ctx, &client.Page{Limit: namesAtMost}) {
		if err != nil {
			return nil, err
		}
		names[u.ID] = u.Name
	}
	for a, err := range v.api.AllApplications(v.ctx, &client.Page{Limit: namesAtMost}) {
		if err != nil {
			return nil, err
		}
		names[a.ID] = a.Name
	}
	v.console.names.Set(key, names)
	return names, nil
}
