package console

import (
	"context"
	"slices"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func hsmKeysPage(v *request) (*page, error) {
	list, err := v.api.HSMKeys(v.ctx)
	if err != nil {
		return nil, err
	}
	unusable := &table{
		Columns: []string{"Node", "Tenant", "Key", "Version", "Problem"}, Empty: "No node has reported an unusable key.",
	}
	orphans := &table{Columns: []string{"Node", "Label", "Creator", "Being deleted"}, Empty: "No orphans were found."}
	var notes []string
	for _, n := range list.Nodes {
		if n.Problem != "" {
			notes = append(notes, sentence("node "+n.Name+" was not checked: "+n.Problem))
		}
		for _, k := range n.Unusable {
			unusable.Rows = append(unusable.Rows,
				[]cell{text(n.Name), text(k.Tenant), text(k.Key), countCell(k.Version), text(k.Problem)})
		}
		for _, o := range n.Orphans {
			orphans.Rows = append(orphans.Rows, []cell{text(n.Name), text(o.Label), text(o.Creator), boolCell(o.Deleting)})
		}
	}

	var buttons []link
	if len(orphans.Rows) > 0 {
		buttons = v.buttons("", "delete-orphan")
	}
	return &page{
		Title: "Keys in HSMs", Buttons: buttons,
		Sections: []section{
			{Title: "Unusable keys", Table: unusable},
			{Title: "Orphans (HSM objects without a key record)", Text: notes, Table: orphans},
		},
	}, nil
}

func (v *request) suggestOrphans(ctx context.Context, p *client.Page) ([]suggestion, error) {
	list, err := v.api.HSMKeys(ctx)
	var labels []string
	for _, n := range list.Nodes {
		for _, o := range n.Orphans {
			labels = append(labels, o.Label)
		}
	}
	return suggestAmong(slices.Compact(sorted(labels)), p), err
}

var deleteOrphanOperation = &operation{
	name: "delete-orphan", permission: rbac.DeleteOrphanedKey, label: "Delete orphan", title: "Delete an orphaned key",
	button: "Delete orphan", planName: "cluster.orphan-delete", command: "cryptoserve cluster delete-orphan LABEL --yes",
	returnURL: func(string) string { return pageURL("hsm-keys") },
	fields: func(v *request, _ string) ([]field, error) {
		return []field{
			v.picker(field{Name: "label", Label: "Label of the HSM object", Required: true}, pickOrphan),
			{Name: "foreign", Label: "Delete the object even if another cluster created it", Kind: checkboxField},
		}, nil
	},
	// The console compares the plan, because the API accepts only one that was made for the label.
	plan: func(v *request, _ string) ([]string, error) { return planEffects(v, "cluster.orphan-delete", "") },
	run: func(v *request, _ string, f formValues) (outcome, error) {
		orphan, err := v.api.DeleteOrphanedKey(v.ctx, f.text("label"), wire.DeleteOrphanedKeyRequest{Foreign: f.checked("foreign")})
		return notDone("The nodes were asked to delete %s from their HSMs. It is listed until they have.", orphan.Label), err
	},
}
