package console

import (
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func approvalsPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Operation", "Resource", "Status", "Requester", "Requested", "Expires"},
		Empty: "No approval requests. The “Limits and approvals” page lists the operations that require " +
			"approval.",
	}
	names, err := v.subjectNames()
	if err != nil {
		return nil, err
	}
	err = fillTable(v, t, v.api.AllApprovals, func(a *wire.Approval) []cell {
		return []cell{linkCell(a.Act, "approvals", a.ID), text(a.Resource), stateCell(a.State), subjectCell(v, names, a.Requester), timeCell(a.CreatedAt), timeCell(a.ExpiresAt)}
	})
	return &page{Title: "Approvals", Sections: []section{{Table: t}}}, err
}

func approvalPage(v *request) (*page, error) {
	a, err := v.api.Approval(v.ctx, v.pathValue("id"))
	if err != nil {
		return nil, err
	}
	names, err := v.subjectNames()
	if err != nil {
		return nil, err
	}
	p := &page{
		Title: a.Act + " " + a.Resource, Parent: &link{Text: "Approvals", URL: pageURL("approvals")},
		Sections: []section{
			{Text: approvalDetails(&a)},
			{Facts: []fact{
				{"Status", stateCell(a.State)}, {"Requester", subjectCell(v, names, a.Requester)}, {"Reason", text(a.Reason)}, {"Requested", timeCell(a.CreatedAt)}, {"Expires", timeCell(a.ExpiresAt)},
				{"Approvals required", countCell(a.Required)}, {"Decided", timeCell(a.DecidedAt)},
			}},
			{Title: "Decisions", Table: decisionsTable(v, names, a.Decisions)},
		},
	}
	if a.State == "pending" {
		if a.Requester == v.user.User.ID {
			p.Buttons = v.buttons(a.ID, "cancel-approval")
		} else {
			p.Buttons = v.buttons(a.ID, "decide-approval")
		}
	}
	return p, nil
}

// approvalDetails returns the parameters of the requested operation as sentences.
func approvalDetails(a *wire.Approval) []string {
	lines := make([]string, 0, len(a.Details))
	for _, detail := range a.Details {
		lines = append(lines, sentence(spellDurations(detail)))
	}
	return lines
}

func decisionsTable(v *request, names map[string]string, decisions []wire.ApprovalDecision) *table {
	t := &table{Columns: []string{"Approver", "Decision", "Time", "Reason"}, Empty: "No decisions yet."}
	for _, d := range decisions {
		decision := stateCell("rejected")
		if d.Approve {
			decision = stateCell("approved")
		}
		t.Rows = append(t.Rows, []cell{subjectCell(v, names, d.User), decision, timeCell(d.At), text(d.Reason)})
	}
	return t
}

func approvalURL(id string) string { return pageURL("approvals", id) }

func approvalText(v *request, id string) ([]string, error) {
	a, err := v.api.Approval(v.ctx, id)
	if err != nil {
		return nil, err
	}
	return append([]string{strings.TrimSpace(a.Act + " " + a.Resource + ", requested by " + a.Requester + ": " + a.Reason)}, approvalDetails(&a)...), nil
}

var approvalOperations = []*operation{
	{
		name: "decide-approval", permission: rbac.DecideApproval, label: "Submit decision", title: "Approve or reject the request", returnURL: approvalURL, plan: approvalText,
		command: "cryptoserve approval approve {}", notice: "Your decision was recorded.",
		fields: func(*request, string) ([]field, error) {
			return []field{
				{Name: "decision", Label: "Decision", Kind: selectField, Choices: []choice{{Value: "reject", Label: "reject"}, {Value: "approve", Label: "approve"}}},
				reasonField(false),
			}, nil
		},
		run: func(v *request, id string, f formValues) (outcome, error) {
			_, err := v.api.Decide(v.ctx, id, f.text("decision") == "approve", f.text("reason"))
			return outcome{}, err
		},
	},
	{
		name: "cancel-approval", permission: rbac.CancelApproval, label: "Withdraw", title: "Withdraw your request", returnURL: approvalURL, plan: approvalText,
		command: "cryptoserve approval cancel {}", notice: "The request was withdrawn. No changes were made.",
		run: func(v *request, id string, _ formValues) (outcome, error) {
			_, err := v.api.CancelApproval(v.ctx, id)
			return outcome{}, err
		},
	},
}
