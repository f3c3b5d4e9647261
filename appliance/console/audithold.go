package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func holdsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Hold", "From", "To", "Reason", "Set by", "Set", ""},
		Empty:   "A hold keeps audit records for a case: no node removes them before it is released.",
	}
	names, err := v.subjectNames()
	if err != nil {
		return nil, err
	}
	err = fillTable(v, t, v.api.AllAuditHolds, func(h *wire.AuditHold) []cell {
		end := text("open")
		if h.To != "" {
			end = timeCell(h.To)
		}
		ref := h.Name
		if h.Tenant != v.user.TenantID { // names are unique only within a tenant
			ref = h.ID
		}
		return []cell{text(h.Name), timeCell(h.From), end, text(h.Reason), subjectCell(v, names, h.SetBy), timeCell(h.SetAt), {Buttons: v.buttons(ref, "release-hold")}}
	})
	return &page{
		Title: "Holds", Parent: &link{Text: "Audit log", URL: pageURL("audit")}, Lead: "Audit records that a case needs outlive the time that they are kept otherwise.",
		Buttons: v.buttons("", "set-hold"), Sections: []section{{Table: t}},
	}, err
}

func holdsURL(string) string { return pageURL("holds") }

var holdOperations = []*operation{
	{
		name: "set-hold", permission: rbac.SetAuditHold, label: "New hold", title: "Keep audit records for a case", button: "Keep them", returnURL: holdsURL,
		command: "cryptoserve audit hold set NAME --from TIME --reason TEXT", notice: "No node removes these records before the hold is released.",
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Small letters, digits and hyphens, such as case-17."},
				{Name: "from", Label: "From", Kind: textField, Required: true, Help: "The time of the first record that the case needs, such as 2026-12-24T18:00:00Z."},
				{Name: "to", Label: "Before", Kind: textField, Help: "Empty keeps what is yet to come, too."},
				reasonField(true),
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			_, err := v.api.SetAuditHold(v.ctx, wire.SetAuditHoldRequest{Name: f.text("name"), From: f.text("from"), To: f.text("to"), Reason: f.text("reason")})
			return outcome{}, err
		},
	},
	{
		name: "release-hold", permission: rbac.ReleaseAuditHold, label: "Release", title: "Release {}", planName: "audit.hold-release", returnURL: holdsURL,
		command: "cryptoserve audit hold release {}", notice: "The hold is released.",
		run: func(v *request, ref string, _ formValues) (outcome, error) {
			return outcome{}, v.api.ReleaseAuditHold(v.ctx, ref)
		},
	},
}
