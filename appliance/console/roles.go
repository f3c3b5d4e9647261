package console

import ()

func rolesPage(v *request) (*page, error) {
	roles, err := v.api.Roles(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Role", "Allowed actions"}}
	for _, r := range roles {
		t.Rows = append(t.Rows, []cell{text(r.Role), listCell(sorted(r.Actions), "none")})
	}
	return &page{Title: "Roles", Lead: "The actions that each role allows. The audit log uses the same action names.", Sections: []section{{Table: t}}}, nil
}

// roleChoices returns an option for each role and selects those listed in chosen.
func roleChoices(v *request, chosen []string) ([]choice, error) {
	roles, err := v.api.Roles(v.ctx)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(roles))
	for _, r := range roles {
		names = append(names, r.Role)
	}
	return choices(chosen, names...), nil
}
