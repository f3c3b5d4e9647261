package console

import (
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func keyStoresPage(v *request) (*page, error) {
	list, err := v.api.KeyStores(v.ctx, "")
	if err != nil {
		return nil, err
	}
	t := &table{
		Columns: []string{"Store", "Status on this node", "Problem"},
		Empty: "No key stores are configured for this tenant. A key store is an HSM partition with existing keys, " +
			"listed in hsm.stores in the configuration file.",
	}
	for _, s := range list.Stores {
		state := cell{Text: s.State, State: "good"}
		if s.Problem != "" {
			state.State = "bad"
		}
		t.Rows = append(t.Rows, []cell{linkCell(s.Name, "key-stores", s.Name), state, text(s.Problem)})
	}
	return &page{Title: "Key stores", Sections: []section{{Table: t}}}, nil
}

func keyStorePage(v *request) (*page, error) {
	store := v.pathValue("name")
	list, err := v.api.DiscoverKeys(v.ctx, store, "")
	if err != nil {
		return nil, err
	}
	t := &table{
		Columns: []string{"URI", "Type", "Extractable", "Generated in this HSM", "Adopted as", ""},
		Empty:   "The store has no key pairs.",
	}
	for _, k := range list.Keys {
		action := text(k.Problem)
		if k.Problem == "" {
			target := client.AdoptionTarget(wire.AdoptKeyRequest{Store: store, URI: k.URI})
			action = cell{Buttons: v.buttons(target, "adopt-key")}
		}
		t.Rows = append(t.Rows, []cell{
			mono(k.URI), text(k.Type), yesOrNo(k.Extractable), yesOrNo(k.Local), text(strings.Join(k.AdoptedAs, ", ")),
			action,
		})
	}
	return &page{
		Title: store, Parent: &link{Text: "Key stores", URL: pageURL("key-stores")}, Sections: []section{{Table: t}},
	}, nil
}

func yesOrNo(b bool) cell {
	if b {
		return text("yes")
	}
	return text("no")
}

// adoptKeyOperation adopts the key pair that its target selects, in the form STORE/URI.
var adoptKeyOperation = &operation{
	name: "adopt-key", permission: rbac.AdoptKey, label: "Adopt", title: "Adopt key pair {}", planName: "key.adopt",
	command:   "cryptoserve key adopt NAME --context CONTEXT --store STORE --uri URI --algorithm ALGORITHM",
	returnURL: func(string) string { return pageURL("key-stores") },
	targetName: func(v *request, target string) (string, error) {
		plan, err := v.api.PlanAct(v.ctx, wire.ActRequest{Act: "key.adopt", Target: target})
		return plan.Name, err
	},
	fields: func(v *request, target string) ([]field, error) {
		store, uri, _ := strings.Cut(target, "/")
		list, err := v.api.DiscoverKeys(v.ctx, store, "")
		var usable []choice
		for _, k := range list.Keys {
			if k.URI != uri {
				continue
			}
			for _, name := range k.Algorithms {
				usable = append(usable, choice{Value: name, Label: name})
			}
		}
		return []field{
			{
				Name: "name", Label: "Name", Kind: textField, Required: true,
				Help: "Enter a new name, or the name of an adopted key to add this key pair as its next version.",
			},
			v.picker(field{
				Name: "context", Label: "Context", Required: true,
				Help: "The context's grants and policies apply to the key.",
			}, pickContext),
			{Name: "algorithm", Label: "Algorithm", Kind: selectField, Choices: usable},
			{Name: "description", Label: "Description", Kind: textField},
			reasonField(false),
		}, err
	},
	run: func(v *request, target string, f formValues) (outcome, error) {
		store, uri, _ := strings.Cut(target, "/")
		changed, err := v.api.AdoptKey(v.ctx, wire.AdoptKeyRequest{
			Name: f.text("name"), Context: f.text("context"), Algorithm: f.text("algorithm"),
			Description: f.text("description"), Reason: f.text("reason"), Store: store, URI: uri,
		})
		k := &changed.Result
		out := done("The key pair was adopted as version %d of %s.", currentVersion(k), k.Name)
		return out.at(pageURL("key-stores", store)).orApproval(changed.Approval), err
	},
}

// adoptedSections shows where the versions of an adopted key are stored. It returns nil for any other key.
func adoptedSections(k *wire.Key) []section {
	t := &table{Columns: []string{"Version", "Store", "URI", "Extractable", "Generated in this HSM"}}
	for _, ver := range k.Versions {
		if a := ver.Adopted; a != nil {
			t.Rows = append(t.Rows, []cell{
				text(strconv.Itoa(int(ver.Version))), text(a.Store), mono(a.URI), yesOrNo(a.Extractable), yesOrNo(a.Local),
			})
		}
	}
	if len(t.Rows) == 0 {
		return nil
	}
	return []section{{Title: "Adopted key pairs", Table: t, Text: []string{
		"The appliance did not generate this key, and backups do not contain it. To rotate it, adopt another key " +
			"pair under the same name.",
	}}}
}

// excludedKeySections lists the keys that a backup does not contain. It returns nil if there are none.
func excludedKeySections(list []wire.ExcludedKey) []section {
	if len(list) == 0 {
		return nil
	}
	t := &table{Columns: []string{"Tenant", "Key", "Version", "Label or URI", "Store", "On this node"}}
	for _, k := range list {
		state := text("not tested")
		switch {
		case k.Problem != "":
			state = cell{Text: k.State, State: "bad", Note: k.Problem}
		case k.State != "":
			state = cell{Text: k.State, State: "good"}
		}
		t.Rows = append(t.Rows, []cell{
			text(k.Tenant), text(k.Key), countCell(k.Version), mono(k.Label + k.URI), text(k.Store), state,
		})
	}
	return []section{{Title: "Keys that the backup does not contain", Table: t, Text: []string{
		"These keys exist only in an HSM. Back them up with the HSM vendor's tools.",
	}}}
}
