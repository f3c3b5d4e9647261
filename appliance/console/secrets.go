package console

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/wire"
)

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
