package console

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func holdsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Name", "From", "To", "Reason", "Created by", "Created", ""},
		Empty:   "No legal holds.",
	}
	names, err := v.subjectNames()
	if err != nil {
		return nil, err
	}
	err = fillTable(v, t, v.api.AllAuditHolds, func(h *wire.AuditHold) []cell {
		end := text("no end date")
		if h.To != "" {
			end = timeCell(h.To)
		}
		ref := h.Name
		if h.Tenant != v.user.TenantID { // another tenant's hold; hold names are unique only within a tenant
			ref = h.ID
		}
		return []cell{text(h.Name), timeCell(h.From), end, text(h.Reason), subjectCell(v, names, h.SetBy), timeCell(h.SetAt), {Buttons: v.buttons(ref, "release-hold")}}
	})
	return &page{
		Title: "Legal holds", Lead: "A legal hold preserves audit records beyond the retention period.",
		Buttons: v.buttons("", "set-hold"), Sections: []section{{Filter: v.nameFilter("holds"), Table: t}},
	}, err
}

func holdsURL(string) string { return pageURL("holds") }

var holdOperations = []*operation{
	{
		name: "set-hold", permission: rbac.SetAuditHold, label: "Create legal hold", title: "Create legal hold", button: "Create legal hold", returnURL: holdsURL,
		command: "cryptoserve audit hold set NAME --from TIME --reason TEXT", notice: "The legal hold was created. " +
			"Its records are retained until you release it.",
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Lowercase letters, digits and hyphens, for example case-17."},
				{Name: "from", Label: "From", Kind: textField, Required: true, Help: "Start of the period to preserve: a UTC " +
					"date such as 2026-12-24, or a time such as 2026-12-24T18:00:00+01:00."},
				{Name: "to", Label: "To", Kind: textField, Help: "End of the period (exclusive). Leave empty " +
					"to include future records."},
				reasonField(true),
			}, nil
		},
		run: func(v *request, _ string, f formValues) (outcome, error) {
			_, err := v.api.SetAuditHold(v.ctx, wire.SetAuditHoldRequest{
				Name: f.text("name"), From: timeParameter(f.text("from")), To: timeParameter(f.text("to")), Reason: f.text("reason"),
			})
			return outcome{}, err
		},
	},
	{
		name: "release-hold", permission: rbac.ReleaseAuditHold, label: "Release", title: "Release legal hold {}", planName: "audit.hold-release", returnURL: holdsURL,
		command: "cryptoserve audit hold release {}", notice: "The legal hold was released.",
		run: func(v *request, ref string, _ formValues) (outcome, error) {
			return outcome{}, v.api.ReleaseAuditHold(v.ctx, ref)
		},
	},
}
