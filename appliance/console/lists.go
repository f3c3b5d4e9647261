package console

import (
	"cmp"
	"context"
	"iter"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/grantspec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func contextsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Context", "Algorithm", "Status", "Version", "Description"},
		Empty: "No contexts found. A context is a class of data, such as user-pii or invoices, with its own keys, " +
			"algorithm and policies. Create a context, then grant it to an application.",
	}
	err := fillTable(v, t, v.api.AllContexts, func(c *wire.Context) []cell {
		if c.Transit != nil && c.Transit.Deleted {
			c.Status += " (key deleted)"
		}
		return []cell{linkCell(c.Name, "contexts", c.Name), text(c.Algorithm), contextStatusCell(c), countCell(c.Version), text(c.Description)}
	})
	return &page{
		Title: "Contexts", Buttons: v.buttons("", "create-context"), Sections: []section{{Filter: v.nameFilter("contexts", v.statusFilter()), Table: t}},
	}, err
}

func keysPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Key", "Context", "Purpose", "Algorithm", "Protection", "Status"},
		Empty: "No named keys found. Named keys are used for signatures, MACs, key agreement and public-key " +
			"decryption. Encrypting with a context does not require one.",
	}
	err := fillTable(v, t, v.api.AllKeys, func(k *wire.Key) []cell {
		name := linkCell(k.Name, "keys", k.Name)
		name.Note = k.Label
		return []cell{
			name, linkCell(k.Context, "contexts", k.Context), text(k.Purpose), text(k.Algorithm), text(formatProtection(k.Protection)), keyStatusCell(k),
		}
	})
	f := v.nameFilter("keys", v.textFilter("context", "Context"), v.statusFilter())
	p := &page{Title: "Keys", Buttons: v.buttons("", "create-key"), Sections: []section{{Title: "Named keys", Filter: f, Table: t}}}
	if err != nil || v.query("after") != "" || !v.can(rbac.ListContexts) {
		return p, err
	}

	contextKeys, err := contextKeysSection(v)
	p.Sections = append(p.Sections, contextKeys)
	return p, err
}

// contextKeysSection lists the keys of the first contexts whose names match the page's filter.
func contextKeysSection(v *request) (section, error) {
	const maxRows = 25
	t := &table{Columns: []string{"Context", "Latest key version", "Version", "Algorithm", "Context status"}, Empty: "No contexts found."}
	s := section{Title: "Context keys", Text: []string{"Each context has its own key, which encrypts its data."}, Table: t}

	first := &client.Page{Limit: maxRows, Contains: cmp.Or(v.query("context"), v.query("find"))}
	first.Filter = listingOf(new(wire.Context)).page(v).Filter
	for c, err := range v.api.AllContexts(v.ctx, first) {
		if err != nil {
			return s, err
		}
		if !strings.Contains(strings.ToLower(c.Name), strings.ToLower(v.query("find"))) { // the API takes one name
			continue
		}

		t.Rows = append(t.Rows, []cell{
			linkCell(c.Name, "contexts", c.Name), linkCell(c.KeyID, "versions", c.KeyID), countCell(c.Version),
			text(c.Algorithm), contextStatusCell(&c),
		})
	}

	if first.After != "" {
		t.Note = "Showing the first " + plural(maxRows, "context") + "."
		s.Buttons = []link{{Text: "All contexts", URL: pageURL("contexts")}}
	}
	return s, nil
}

func applicationsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Application", "Team", "Environment", "Status", "Grants", "Created"},
		Empty:   "No applications found. An application is a client identity with its own grants and access tokens.",
	}
	var ids []string
	err := fillTable(v, t, v.api.AllApplications, func(a *wire.Application) []cell {
		ids = append(ids, a.ID)
		return []cell{
			linkCell(a.Name, "applications", a.ID), v.filterCell("team", a.Team), text(a.Environment), stateCell(a.Status),
			countCell(len(grantspec.Of(a))), timeCell(a.CreatedAt),
		}
	})
	addLastUse(v, t, ids)
	f := v.nameFilter("applications", v.textFilter("team", "Team"), v.textFilter("environment", "Environment"), v.statusFilter())
	return &page{
		Title: "Applications", Buttons: v.buttons("", "create-application"), Sections: []section{{Filter: f, Table: t}},
	}, err
}

func usersPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Name", "Roles", "Status", "Sign-in methods", "Created"}, Empty: "No users found."}
	err := fillTable(v, t, v.api.AllUsers, func(u *wire.User) []cell {
		return []cell{linkCell(u.Name, "users", u.ID), listCell(u.Roles, "none"), stateCell(u.Standing()), listCell(signInMethods(u), "none"), timeCell(u.CreatedAt)}
	})
	if err != nil {
		return nil, err
	}
	p := &page{Title: "Users", Buttons: v.buttons("", "invite-user", "create-service-user"), Sections: []section{{Filter: v.nameFilter("users", v.statusFilter()), Table: t}}}
	if v.can(rbac.ListInvitations) {
		open := &table{Columns: []string{"Email", "Roles", "Expires", ""}, Empty: "No pending invitations."}
		invitations, err := v.api.Invitations(v.ctx)
		if err != nil {
			return nil, err
		}
		for _, i := range invitations {
			email := i.Email
			if email == "" {
				email = "anyone with the code"
			}

			var revoke cell
			if v.canManage(i.Roles) {
				revoke.Buttons = v.buttons(i.ID, "uninvite-user")
			}
			open.Rows = append(open.Rows, []cell{text(email), listCell(i.Roles, "none"), timeCell(i.ExpiresAt), revoke})
		}
		p.Sections = append(p.Sections, section{Title: "Pending invitations", Table: open})
	}
	return p, nil
}

func secretStoresPage(v *request) (*page, error) {
	t := &table{Columns: []string{"Name", "Kind", "Items", "Versions", "Size", "Created"}, Empty: "No secret stores."}
	err := fillTable(v, t, v.api.AllSecretStores, func(s *wire.SecretStore) []cell {
		if s.Kind == wire.StoreKindKMIP {
			return []cell{
				{Text: s.Name, URL: kmipStoreURL(s.Name)}, text("KMIP"), countCell(s.Objects), text("–"), text("–"), timeCell(s.CreatedAt),
			}
		}
		return []cell{
			linkCell(s.Name, "secret-stores", s.Name), text("KV version " + strconv.Itoa(s.KVVersion)), countCell(s.Secrets), countCell(s.Versions),
			sizeCell(int64(s.Bytes)), timeCell(s.CreatedAt),
		}
	})
	return &page{
		Title: "Secret stores", Buttons: v.buttons("", "create-secret-store"), Sections: []section{{Filter: v.nameFilter("stores"), Table: t}},
		Lead: "Applications use KV stores through the Vault-compatible API, and KMIP stores through KMIP. The console " +
			"never shows a value.",
	}, err
}

// secretStorePage lists one directory of a store. The filter also searches its subdirectories.
func secretStorePage(v *request) (*page, error) {
	store, err := v.api.SecretStore(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Path", "Current version", "Updated"}, Empty: "No secrets."}
	list := func(ctx context.Context, p *client.Page) iter.Seq2[wire.SecretEntry, error] {
		p.Prefix = v.r.URL.Query().Get("dir")
		return v.api.AllSecrets(ctx, store.Name, p)
	}
	err = fillTable(v, t, list, func(e *wire.SecretEntry) []cell {
		if strings.HasSuffix(e.Path, "/") {
			return []cell{{Text: e.Path, URL: secretDirectoryURL(store.Name, e.Path)}, {}, {}}
		}
		version := countCell(e.CurrentVersion)
		if e.Removed {
			version = secretStateCell(pendingDestruction)
		} else if e.CurrentState != "" && e.CurrentState != "active" {
			version = secretStateCell(e.CurrentState)
			version.Note = "version " + countCell(e.CurrentVersion).Text
		}
		return []cell{{Text: e.Path, URL: secretURL(store.Name + "/" + e.Path)}, version, timeCell(e.UpdatedAt)}
	})
	p := &page{
		Title: store.Name, Parent: &link{Text: "Secret stores", URL: secretStoresURL("")},
		Sections: []section{{Filter: v.nameFilter("secrets", v.textFilter("dir", "Directory")), Table: t}},
	}
	if store.Versions == 0 {
		p.Buttons = v.buttons(store.Name, "delete-secret-store")
	}
	return p, err
}

func kmipObjectsPage(v *request) (*page, error) {
	selected := client.KMIPObjectFilter{Store: v.query("store"), State: v.query("state")}
	p := &page{Title: "KMIP objects", Lead: "Keys and other objects of KMIP clients. The console never shows key material."}
	stores, states := []choice{{Label: "All"}}, []choice{{Label: "All"}}
	for s, err := range v.api.AllSecretStores(v.ctx, nil) {
		if err != nil {
			return nil, err
		}
		if s.Kind != wire.StoreKindKMIP {
			continue
		}
		stores = append(stores, choice{Value: s.Name, Label: s.Name, Selected: s.Name == selected.Store})
		switch {
		case s.Name != selected.Store:
		case s.Objects == 0:
			p.Buttons = v.buttons(s.Name, "delete-secret-store")
		case selected.State == "" && v.query("find") == "": // otherwise it would destroy more than the page lists
			p.Buttons = v.buttons(s.Name, "destroy-kmip-objects")
		}
	}
	for _, state := range []string{"pre-active", "active", "deactivated", "compromised", "destroyed"} {
		states = append(states, choice{Value: state, Label: state, Selected: state == selected.State})
	}
	t := &table{Columns: []string{"Object", "Store", "Type", "State", "Created", "Recoverable until"}, Empty: "No KMIP objects."}
	list := func(ctx context.Context, p *client.Page) iter.Seq2[wire.KMIPObject, error] {
		return v.api.AllKMIPObjects(ctx, selected, p)
	}
	err := fillTable(v, t, list, func(o *wire.KMIPObject) []cell {
		return []cell{
			{Text: o.ID, URL: kmipObjectURL(o.ID), Note: shortNames(o.Names)}, {Text: o.Store, URL: kmipStoreURL(o.Store)},
			{Text: o.Type, Note: o.AlgorithmAndBits()}, kmipStateCell(o), timeCell(o.CreatedAt),
			erasureCell(o.EraseAt, o.EraseDelay, o.EraseForced),
		}
	})
	f := v.nameFilter("objects")
	f.Fields = []field{{Name: "store", Label: "Store", Choices: stores}, {Name: "state", Label: "State", Choices: states}}
	p.Sections = []section{{Filter: f, Table: t}}
	return p, err
}
