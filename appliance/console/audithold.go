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
		name:       "set-hold",
		permission: rbac.SetAuditHold,
		label:      "Create legal hold",
		title:      "Create legal hold",
		returnURL:  holdsURL,
		command:    "cryptoserve audit hold set NAME --from TIME --reason TEXT",
		fields:     holdFields,
		run:        setHold,
	},
	{
		name:       "release-hold",
		permission: rbac.ReleaseAuditHold,
		label:      "Release",
		title:      "Release legal hold {}",
		planName:   "audit.hold-release",
		returnURL:  holdsURL,
		command:    "cryptoserve audit hold release {}",
		run: func(v *request, ref string, _ formValues) (outcome, error) {
			return done("The legal hold was released."), v.api.ReleaseAuditHold(v.ctx, ref)
		},
	},
}

func holdFields(*request, string) ([]field, error) {
	return []field{
		{Name: "name", Label: "Name", Kind: textField, Required: true, Help: "Lowercase letters, digits and hyphens, for example case-17."},
		{
			Name: "from", Label: "From", Kind: textField, Required: true, LocalDate: true,
			Help: "Start of the period to preserve, such as 2026-12-24 or 2026-12-24T18:00:00+01:00. " + localDateHelp,
		},
		{
			Name: "to", Label: "To", Kind: textField, LocalDate: true,
			Help: "End of the period (exclusive). Leave empty to include future records.",
		},
		reasonField(true),
	}, nil
}

func setHold(v *request, _ string, f formValues) (outcome, error) {
	hold, err := v.api.SetAuditHold(v.ctx, wire.SetAuditHoldRequest{
		Name: f.text("name"), From: timeParameter(f.text("from")), To: timeParameter(f.text("to")), Reason: f.text("reason"),
	})

	end := "onward"
	if hold.To != "" {
		end = "to " + timeCell(hold.To).Text
	}
	return done("The legal hold %s was created. It preserves the records from %s %s until you release it.",
		hold.Name, timeCell(hold.From).Text, end), err
}
