package console

import (
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/record/classify"
)

// oldKeysPage shows what still opens data although something newer protects: what would be missed.
func oldKeysPage(v *visit) (*page, error) {
	used := &table{Columns: []string{"Key version", "Context", "State", "Opened", "Last opened"}, Empty: "No program opens data under a key version that another one replaced."}
	err := fill(v, used, v.api.AllKeyUsage, func(ver *wire.Version) []cell {
		return []cell{
			to(ver.KeyID, "versions", ver.KeyID), to(ver.Context, "contexts", ver.Context), state(ver.State), count(ver.Processed), when(ver.LastProcessedAt),
		}
	})
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: "Old keys in use", Lead: "Rewrap the data that they protect before you destroy them: “cryptoserve rewrap” does it.", Parts: []part{{Table: used}},
	}
	if err := addLegacies(v, p); err != nil {
		return nil, err
	}
	if v.may(rights.ListImports) {
		return p, addImports(v, p)
	}
	return p, nil
}

// addLegacies lists the master keys of imported deployments, where there are any.
func addLegacies(v *visit, p *page) error {
	legacies, err := v.api.LegacyImports(v.ctx)
	if err != nil || len(legacies) == 0 {
		return err
	}
	t := &table{Columns: []string{"Master key", "Imported", "Contexts", "Opened", "Destroy at", ""}}
	for _, l := range legacies {
		opened, contexts := uint64(0), make([]string, 0, len(l.Contexts))
		for _, c := range l.Contexts {
			opened, contexts = opened+c.Opened, append(contexts, c.Context)
		}
		number := strconv.FormatUint(uint64(l.Master), 10)
		offered := "destroy-legacy"
		if l.DestroyAt != "" {
			offered = "keep-legacy"
		}
		t.Rows = append(t.Rows, []cell{
			text(number), when(l.CreatedAt), list(contexts, "none"), count(opened), when(l.DestroyAt),
			{Acts: v.offer(number, offered)},
		})
	}
	p.Parts = append(p.Parts, part{Title: "Imported deployments", Table: t})
	return nil
}

// addImports lists the keys that somebody is about to bring.
func addImports(v *visit, p *page) error {
	t := &table{Columns: []string{"Import", "For", "Begun", "Ends", ""}}
	for i, err := range v.api.AllImports(v.ctx, &client.Page{Limit: rowsOfPage}) {
		if err != nil {
			return err
		}
		t.Rows = append(t.Rows, []cell{mono(i.ImportID), text(protection(i.Protection)), when(i.CreatedAt), when(i.ExpiresAt), {Acts: v.offer(i.ImportID, "drop-import")}})
	}
	if len(t.Rows) > 0 {
		p.Parts = append(p.Parts, part{Title: "Imports that were begun", Table: t})
	}
	return nil
}

func toOldKeys(string) string { return at("old-keys") }

var oldKeyActs = []*act{
	{
		name: "destroy-legacy", needs: rights.DestroyVersion, label: "Destroy", title: "Destroy the imported master key {}", takes: "legacy.destroy", back: toOldKeys,
		command: "cryptoserve legacy destroy {} --reason TEXT", done: "The master key is scheduled for destruction.",
		fields: func(*visit, string) ([]field, error) { return []field{reason(true)}, nil },
		do: func(v *visit, number string, f form) (outcome, error) {
			n, err := strconv.ParseUint(number, 10, 32)
			if err != nil {
				return outcome{}, errNoPage
			}
			changed, err := v.api.DestroyLegacyImport(v.ctx, uint32(n), f.text("reason"))
			return outcome{waiting: changed.Approval}, err
		},
	},
	{
		name: "keep-legacy", needs: rights.CancelDestruction, label: "Cancel destruction", back: toOldKeys,
		title: "Keep the imported master key {}", command: "cryptoserve legacy cancel-destroy {}",
		done: "The destruction is canceled. The imported keys decrypt again.",
		do: func(v *visit, number string, _ form) (outcome, error) {
			n, err := strconv.ParseUint(number, 10, 32)
			if err != nil {
				return outcome{}, errNoPage
			}
			return outcome{}, v.api.CancelLegacyDestruction(v.ctx, uint32(n))
		},
	},
	{
		name: "drop-import", needs: rights.DropImport, label: "Take back", title: "Take the import back", back: toOldKeys, command: "cryptoserve key import-drop {}",
		done: "No key can be brought with it any more.",
		do:   func(v *visit, id string, _ form) (outcome, error) { return outcome{}, v.api.DropImport(v.ctx, id) },
	},
}

// digestsAct compares the states of the nodes.
var digestsAct = &act{
	name: "compare-nodes", needs: rights.ReadDigest, beside: "transfer", label: "Compare the nodes", title: "Compare the states of the nodes", button: "Compare",
	back: toNodes, command: "cryptoserve cluster digest", done: "What the nodes say",
	do: func(v *visit, _ string, _ form) (outcome, error) {
		d, err := v.api.ClusterDigest(v.ctx)
		if err != nil {
			return outcome{}, err
		}
		verdict := map[string]alert{
			"equal":     {Level: "good", Lines: []string{"All nodes have the same state."}},
			"different": {Level: "bad", Lines: []string{"Nodes have different states at one index, which must never be."}, Next: "Run 'cryptoserve cluster digest': it says what to do."},
		}[d.Agreement]
		if verdict.Level == "" {
			verdict = alert{Level: "notice", Lines: []string{"Not all nodes told their state at one index."}, Next: "Try again in a moment."}
		}
		t := &table{Columns: []string{"Node", "Applied", "Digest", "Why not"}}
		for _, n := range d.Nodes {
			t.Rows = append(t.Rows, []cell{mono(n.ID), count(n.Applied), mono(n.Digest), text(n.Reason)})
		}
		return outcome{parts: []part{{Alerts: []alert{verdict}, Table: t}}}, nil
	},
}

// explainAct tells which algorithm a context would get, without making one.
var explainAct = &act{
	name: "explain-context", needs: rights.ExplainContext, beside: "create-context", label: "Which algorithm?", title: "Which algorithm would a context get?",
	button: "Tell me", back: func(string) string { return at("contexts") }, command: "cryptoserve context explain FILE", done: "Nothing was made",
	fields: func(*visit, string) ([]field, error) { return layerFields, nil },
	do: func(v *visit, _ string, f form) (outcome, error) {
		layers, err := layersOf(f)
		if err != nil {
			return outcome{}, err
		}
		if layers == nil {
			layers = &wire.Layers{DataIdentity: wire.DataIdentity{Category: string(classify.GeneralData), Sensitivity: "medium"}}
		}
		r, err := v.api.ExplainContext(v.ctx, *layers)
		if err != nil {
			return outcome{}, err
		}
		return outcome{parts: []part{
			{Facts: []fact{{"Algorithm", text(r.Algorithm)}, {"Rotated", text(rotation(int(r.Derived.RotationDays), 0))}}, Text: []string{r.Derived.Detail.Summary}},
			{Title: "Why", Table: factorsTable(&r.Derived)},
		}}, nil
	},
}

// defaultsPart offers policies to begin with, for who may make them.
func defaultsPart(v *visit) (part, error) {
	defaults, err := v.api.PolicyDefaults(v.ctx)
	t := &table{Columns: []string{"Policy", "What it is for", ""}}
	for i := range defaults {
		d := &defaults[i]
		t.Rows = append(t.Rows, []cell{text(d.Name), text(d.Description), {Acts: v.offer(d.Name, "create-policy")}})
	}
	return part{Title: "To begin with", Text: []string{"None of these is in force until somebody makes it."}, Table: t}, err
}

// defaultPolicy returns what the form for a new policy begins with.
func defaultPolicy(v *visit, name string) (*wire.Policy, error) {
	none := &wire.Policy{Enforcement: "warn", Enabled: true}
	if name == "" {
		return none, nil
	}
	defaults, err := v.api.PolicyDefaults(v.ctx)
	for i := range defaults {
		if strings.EqualFold(defaults[i].Name, name) {
			return &defaults[i], nil
		}
	}
	return none, err
}
