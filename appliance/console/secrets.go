package console

import (
	"context"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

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
		Title: "Secret stores", Buttons: v.buttons("", "create-secret-store"), Sections: []section{{Table: t}},
		Lead: "Applications use KV stores through the Vault-compatible API, and KMIP stores through KMIP. The console " +
			"never shows a value.",
	}, err
}

// secretStorePage lists one directory of a store. The path filter selects the directory.
func secretStorePage(v *request) (*page, error) {
	store, err := v.api.SecretStore(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Path", "Current version", "Updated"}, Empty: "No secrets."}
	list := func(ctx context.Context, p *client.Page) iter.Seq2[wire.SecretEntry, error] {
		return v.api.AllSecrets(ctx, store.Name, p)
	}
	err = fillTable(v, t, list, func(e *wire.SecretEntry) []cell {
		if strings.HasSuffix(e.Path, "/") {
			return []cell{{Text: e.Path, URL: secretDirectoryURL(store.Name, e.Path)}, {}, {}}
		}
		version := countCell(e.CurrentVersion)
		if e.Removed {
			version = secretStateCell(pendingDestruction)
		}
		return []cell{{Text: e.Path, URL: secretURL(store.Name + "/" + e.Path)}, version, timeCell(e.UpdatedAt)}
	})
	p := &page{
		Title: store.Name, Parent: &link{Text: "Secret stores", URL: secretStoresURL("")},
		Sections: []section{{Filter: &filter{Label: "Filter secrets by path prefix", Value: v.query("find")}, Table: t}},
	}
	if store.Versions == 0 {
		p.Buttons = v.buttons(store.Name, "delete-secret-store")
	}
	return p, err
}

const pendingDestruction = "pending-destruction"

func secretStateCell(state string) cell {
	if state == pendingDestruction {
		return cell{Text: "pending destruction", State: "bad"}
	}
	return stateCell(state)
}

// secretMetadata describes the secret STORE/PATH.
func secretMetadata(v *request, name string) (wire.SecretMetadata, error) {
	store, path, err := v.api.SplitSecretName(v.ctx, name)
	if err != nil {
		return wire.SecretMetadata{}, err
	}
	return v.api.SecretMetadata(v.ctx, store, path)
}

func secretPage(v *request) (*page, error) {
	m, err := secretMetadata(v, v.pathValue("name")+"/"+v.pathValue("path"))
	if err != nil {
		return nil, err
	}
	name, dir := m.Store+"/"+m.Path, m.Path[:strings.LastIndexByte(m.Path, '/')+1]
	facts := []fact{
		{"Current version", countCell(m.CurrentVersion)}, {"Requires check-and-set", boolCell(m.RequireCAS)},
		{"Labels", listCell(labelLines(m.Labels), "none")}, {"Created", timeCell(m.CreatedAt)},
		{"Updated", timeCell(m.UpdatedAt)},
	}
	if m.MaxVersions != 0 {
		facts = append(facts, fact{"Version limit", countCell(m.MaxVersions)})
	}
	if m.DeleteVersionAfter != "" {
		facts = append(facts, fact{"Versions are deleted after", text(m.DeleteVersionAfter)})
	}
	p := &page{
		Title: name, Parent: &link{Text: m.Store + "/" + dir, URL: secretDirectoryURL(m.Store, dir)},
		Sections: []section{{Facts: facts}, {Title: "Versions", Table: secretVersionsTable(v, &m)}},
	}
	if all := wire.SecretTarget(m.Store, m.Path, nil, true); m.Removed {
		p.Buttons = v.buttons(all, "cancel-secret-destruction")
	} else {
		p.Buttons = slices.Concat(v.buttons(name, "change-secret"), v.buttons(all, "destroy-secret"))
	}
	return p, nil
}

// secretVersionsTable lists one page of a secret's versions, newest first.
func secretVersionsTable(v *request, m *wire.SecretMetadata) *table {
	t := &table{Columns: []string{"Version", "State", "Size", "Created", "Erased at", ""}, Empty: "No versions."}
	first, err := strconv.ParseUint(v.query("from"), 10, 32)
	for _, ver := range slices.Backward(m.Versions) {
		if err == nil && uint64(ver.Version) > first {
			continue
		}
		if len(t.Rows) == pageSize {
			t.NextURL = secretURL(m.Store+"/"+m.Path) + "?from=" + strconv.FormatUint(uint64(ver.Version), 10)
			break
		}
		var offered []string
		switch ver.State {
		case "active":
			offered = []string{"delete-secret-version", "destroy-secret"}
		case "deleted":
			offered = []string{"undelete-secret-version", "destroy-secret"}
		case pendingDestruction:
			offered = []string{"cancel-secret-destruction"}
		}
		state := secretStateCell(ver.State)
		if ver.Pruned {
			state.Note = "pruned"
		}
		created := timeCell(ver.CreatedAt)
		created.Note = ver.CreatedBy
		t.Rows = append(t.Rows, []cell{
			countCell(ver.Version), state, sizeCell(int64(ver.Bytes)), created, timeCell(ver.DestroyAt),
			{Buttons: v.buttons(wire.SecretTarget(m.Store, m.Path, []uint32{ver.Version}, false), offered...)},
		})
	}
	return t
}

func labelLines(labels []wire.SecretLabel) (lines []string) {
	for _, label := range labels {
		lines = append(lines, label.Name+"="+label.Value)
	}
	return lines
}

func secretStoresURL(string) string { return pageURL("secret-stores") }

func secretDirectoryURL(store, dir string) string {
	if dir == "" {
		return pageURL("secret-stores", store)
	}
	return pageURL("secret-stores", store) + "?find=" + url.QueryEscape(dir)
}

// secretURL returns the page of the secret STORE/PATH.
func secretURL(name string) string { return pageURL(strings.Split("secret-stores/"+name, "/")...) }
