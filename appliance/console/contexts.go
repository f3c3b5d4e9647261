package console

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

func contextPage(v *request) (*page, error) {
	c, err := v.api.Context(v.ctx, v.pathValue("name"))
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: c.Name, Parent: &link{Text: "Contexts", URL: pageURL("contexts")}, Lead: c.Description,
		Buttons: v.buttons(c.Name, offeredContextOperations(&c)...),
	}
	facts := []fact{
		{"Status", contextStatusCell(&c.Context)}, {"Algorithm in use", text(c.Algorithm)}, {"Key rotation", text(formatRotation(c.RotationDays, c.RotateAfter))},
		{"Authorization consistency", text(map[string]string{"strict": "strict (quorum check on every request)"}[c.Consistency])},
		{"Self-service grants", boolCell(c.SelfService)}, {"Client-side message keys", messageKeysCell(c.ClientKeySeconds)},
		{"Minimum key version", minimumCell(c.MinimumVersion)}, {"Created", timeCell(c.CreatedAt)},
	}
	if facts[3].Value.Text == "" {
		facts[3].Value.Text = "lease (each node authorizes requests locally while it holds a lease)"
	}
	if c.LookupVersion != 0 {
		facts = append(facts, fact{"Lookups", text(fmt.Sprintf("stay on version %d until a requested rotation", c.LookupVersion))})
	}
	if c.Layers != nil && c.Derived != nil {
		facts = append(facts, classificationFacts(&c)...)
	}
	p.Sections = []section{{Facts: append(facts, transitFacts(&c.Context)...), Buttons: recommendationButtons(v, &c)}}
	p.Sections[0].Buttons = append(p.Sections[0].Buttons, link{Text: "Certificates", URL: contextCertificatesURL(c.Name)})
	p.Alert = contextAlert(&c)
	answers, err := v.profileSections(&profile{
		noun: "context", query: client.AccessQuery{Context: c.Name}, records: recordsOf("object", "context:"+c.Name),
		access: v.contextGrantees(&c.Context, ""),
		dependents: granteeDependents("Data and data keys that were encrypted in this context could no longer be decrypted, " +
			"however old they are. The key versions below count the encryptions."),
	})
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, answers...)
	versions, err := versionsSection(v, func(ctx context.Context, p *client.Page) iter.Seq2[wire.Version, error] {
		return v.api.AllContextVersions(ctx, c.Name, p)
	})
	if err != nil {
		return nil, err
	}
	p.Sections = append(p.Sections, versions)
	encrypts := c.Usability != nil && c.Usability.Protect
	if encrypts && c.Transit == nil {
		p.Sections = append(p.Sections, contextExample(v, &c.Context))
	}
	return p, nil
}

// offeredContextOperations returns the operations that apply to a context in its current state.
func offeredContextOperations(c *wire.ContextDetail) (offered []string) {
	if c.Blocked == "" {
		offered = append(offered, "rotate-context")
	}
	offered = append(offered, "change-context", "context-minimum")

	if c.Status == "active" {
		offered = append(offered, "disable-context")
	} else {
		offered = append(offered, "enable-context")
	}

	hasKey := slices.ContainsFunc(c.Versions, func(ver wire.ContextVersion) bool { return ver.State != "destroyed" })
	if !hasKey {
		offered = append(offered, "delete-context")
	}
	return offered
}

func messageKeysCell(seconds int) cell {
	if seconds == 0 {
		return text("disabled")
	}
	return text("valid for " + plural(seconds, "second"))
}

// contextStatusCell returns a context's status badge.
func contextStatusCell(c *wire.Context) cell {
	return withUsability(stateCell(c.Status), c.Usability)
}

func contextAlert(c *wire.ContextDetail) *alert {
	switch {
	case c.Blocked != "":
		return &alert{
			Level: "bad", Lines: append([]string{sentence(c.Blocked)}, c.Warnings...),
			Next: "An administrator can list the fixes with 'cryptoserve fips check'.",
		}
	case len(c.Warnings) > 0:
		return &alert{Level: "warn", Lines: c.Warnings}
	default:
		return nil
	}
}

// transitFacts describes a context that was created or imported through the Vault-compatible API.
func transitFacts(c *wire.Context) []fact {
	t := c.Transit
	if t == nil {
		return nil
	}
	format := strconv.Itoa(c.Format)
	if c.Format == entity.FormatTransit {
		format = "transit (no key commitment)"
	}
	return []fact{
		{"Transit key type", text(t.Type)}, {"Ciphertext format", text(format)}, {"Derived", boolCell(t.Derived)},
		{"Convergent", boolCell(t.Convergent)}, {"Deletion by applications", boolCell(t.DeletionAllowed)}, {"Deleted", boolCell(t.Deleted)},
	}
}

// classificationFacts summarizes a context's data classification and the algorithm that it recommends.
func classificationFacts(c *wire.ContextDetail) []fact {
	inputs := append([]string{c.Layers.DataIdentity.Sensitivity + " sensitivity"}, c.Layers.Regulatory.Frameworks...)
	recommended := text("the algorithm in use")
	if c.RecommendedAlgorithm != c.Algorithm {
		recommended = text(c.RecommendedAlgorithm + " (not in use)")
	}

	return []fact{
		{"Algorithm recommendation", recommended}, {"Data classification", listCell(inputs, "none")},
		{"Data types", dataTypesCell(c.Layers)}, {"Confidentiality period", confidentialityCell(c.Layers)},
	}
}

// factorsTable lists how each attribute of the data classification affected the recommendation.
func factorsTable(d *wire.Derived) *table {
	t := &table{Columns: []string{"Data classification", "Effect on the recommendation"}, Empty: "The data has not been classified."}
	for _, f := range d.Detail.Factors {
		t.Rows = append(t.Rows, []cell{text(f.Input), text(f.Consequence)})
	}
	return t
}

func formatRotation(days int, after uint64) string {
	var when []string
	if days > 0 {
		when = append(when, "after "+plural(days, "day"))
	}
	if after > 0 {
		when = append(when, "after "+formatNumber(after)+" messages")
	}
	if len(when) == 0 {
		return "manual only"
	}
	return strings.Join(when, " or ")
}

// versionsSection lists key versions with their usage counts. It is empty if the user may not list versions.
func versionsSection(v *request, all func(context.Context, *client.Page) iter.Seq2[wire.Version, error]) (section, error) {
	if !v.can(rbac.ListVersions) {
		return section{}, nil
	}
	t := &table{Columns: []string{
		"Version", "State", "Use", "Created", "Encrypt/sign operations", "Decrypt/verify operations", "Last decrypt/verify", "Key ID",
	}}
	err := fillTable(v, t, all, func(ver *wire.Version) []cell {
		now := lifecycleCell(ver.State, ver.Usability)
		if ver.DestroyAt != "" && ver.DestroyedAt == "" {
			now = cell{Text: "destruction scheduled for " + timeCell(ver.DestroyAt).Text, State: "warn"}
			now.Note = erasureCell(ver.DestroyAt, ver.DestroyDelay, ver.DestroyForced).Note
		}
		if ver.Certified && now.Note == "" {
			now.Note = "certified"
		}
		number := strconv.Itoa(int(ver.Version))
		if ver.Active {
			number += " (current)"
		}
		return []cell{
			text(number), now, usabilityCell(ver.Usability), timeCell(ver.CreatedAt), countCell(ver.Protected),
			countCell(ver.Processed), timeCell(ver.LastProcessedAt), linkCell(ver.KeyID, "versions", ver.KeyID),
		}
	})
	return section{Title: "Key versions", Table: t}, err
}

func contextURL(name string) string { return pageURL("contexts", name) }
