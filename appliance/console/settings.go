package console

import (
	"cmp"
	"slices"
	"strconv"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
)

func settingsPage(v *request) (*page, error) {
	s, err := v.api.Settings(v.ctx)
	if err != nil {
		return nil, err
	}
	approvals := &table{Columns: []string{"Operation", "Approvals required"}, Empty: "No operations require approval."}
	for _, r := range s.Approvals {
		approvals.Rows = append(approvals.Rows, []cell{text(r.Act), countCell(r.Approvers)})
	}
	return &page{
		Title: "Limits and approvals", Buttons: v.buttons("", "change-settings"),
		Sections: []section{
			{Title: "Limits", Facts: tenantSettingFacts(&s)},
			{Title: "Operations that require approval", Table: approvals},
		},
	}, nil
}

func tenantSettingFacts(s *wire.Settings) []fact {
	budget := "no limit"
	if b := s.DecryptBudget; b != nil {
		budget = formatBudget(&wire.GrantBudget{Records: uint64(b.Records), Bytes: uint64(b.Bytes), Seconds: b.Seconds})
	}
	return []fact{
		{"Rate limit per source address", text(formatRate(s.AddressRate))}, {"Rate limit per application or user", text(formatRate(s.SubjectRate))}, {"Rate limit per context", text(formatRate(s.ContextRate))},
		{"Decryption budget per application and context", text(budget)}, {"Key destruction waiting period", text(plural(waitDaysOrDefault(s.DestroyWaitDays), "day"))},
		{"Roles that require a passkey", listCell(s.PasskeyRoles, "none")},
		{"Resident key versions (maximum)", countCell(int(s.ResidentKeyLimit))},
		{"Audit scope of operators", text(s.OperatorAuditScope)},
		{"Transit format", text(transitFormatSetting(s))},
		{"Login providers", listCell(s.Providers, "none")},
		{"Providers that operators may configure", listCell(s.AllowedProviders, "none")},
	}
}

// waitDaysOrDefault returns the waiting period before key destruction, in days. A setting of 0 selects the default of 7
// days.
func waitDaysOrDefault(days int) int {
	if days == 0 {
		return 7
	}
	return days
}

func formatRate(r wire.Rate) string {
	if r.PerSecond == 0 {
		return "no limit"
	}
	return formatNumber(r.PerSecond) + " requests/s, burst " + formatNumber(r.Burst)
}

// approvable lists the operations that can be configured to require approval.
var approvable = []string{"key.destroy", "tenant.delete", "kmip-client.enroll", "settings.change"}

var settingsOperations = []*operation{{
	name: "change-settings", permission: rbac.ChangeSettings, label: "Edit", title: "Edit limits and approvals", button: "Save",
	planName:  "settings.change",
	command:   "cryptoserve settings set FILE",
	returnURL: func(string) string { return pageURL("settings") },
	fields: func(v *request, _ string) ([]field, error) {
		s, err := readEdited(v, v.api.Settings)
		if err != nil {
			return nil, err
		}
		number := func(name, label string, value int, aliases ...string) field {
			return field{Name: name, Label: label, Kind: numberField, Value: strconv.Itoa(value), Aliases: aliases}
		}
		fields := []field{
			number("subject", "Rate limit per application or user (requests/s; 0 for no limit)", int(s.SubjectRate.PerSecond), "subject_rate"),
			number("subject-burst", "Burst per application or user (requests)", int(s.SubjectRate.Burst), "subject_rate.burst"),
			number("context", "Rate limit per context (requests/s; 0 for no limit)", int(s.ContextRate.PerSecond), "context_rate"),
			number("context-burst", "Burst per context (requests)", int(s.ContextRate.Burst), "context_rate.burst"),
			number("wait", "Key destruction waiting period (days)", waitDaysOrDefault(s.DestroyWaitDays), "destroy_wait_days"),
			number("resident", "Resident key versions (maximum)", int(s.ResidentKeyLimit), "resident_key_limit"),
		}
		for _, name := range approvable {
			needed := 0
			for _, r := range s.Approvals {
				if r.Act == name {
					needed = r.Approvers
				}
			}
			fields = append(fields, number("approvers-"+name, "Approvals required for "+name, needed))
		}
		fields[len(fields)-1].Help = "Require at least as many approvals for settings.change as for any other " +
			"operation. Otherwise a user could bypass the approval rules by changing them."
		if v.user.PasskeyAddress != "" {
			fields = append(fields, field{
				Name: passkeyRoles, Label: "Roles that require a passkey", Kind: multiSelectField, Choices: allRoleChoices(s.PasskeyRoles),
				Help: "Takes effect immediately: users with these roles must then verify their sessions with a " +
					"passkey. Sign in with a passkey yourself before you select a role.",
			})
		}
		scope := field{
			Name: operatorScope, Label: "Audit scope of operators", Kind: selectField,
			Choices: choices([]string{s.OperatorAuditScope}, string(entity.TenantScope), string(entity.ApplianceScope)),
			Help:    "With appliance, the operator role alone no longer gives access to this tenant's audit records.",
		}
		transit := field{
			Name: transitFormat, Label: "Transit format", Kind: selectField,
			Choices: choices([]string{transitFormatSetting(&s)}, "allowed", "forbidden"),
			Help: "This format of the Vault-compatible API has no key commitment. If it is forbidden, existing " +
				"ciphertexts still decrypt, but a key in this format must be rotated to format 4 before it encrypts again.",
		}
		return append(fields, scope, transit, reasonField(false)), nil
	},
	run: changeSettings, routine: true,
}}

// Names of the form fields that are not numbers.
const (
	passkeyRoles  = "passkey-roles"
	operatorScope = "operator-audit-scope"
	transitFormat = "transit-format"
)

func transitFormatSetting(s *wire.Settings) string {
	if s.ForbidTransitFormat != nil && *s.ForbidTransitFormat {
		return "forbidden"
	}
	return "allowed"
}

func roleNames(roles []entity.Role) []string {
	names := make([]string, 0, len(roles))
	for _, r := range roles {
		names = append(names, string(r))
	}
	return names
}

// tenantNumbers returns the names of the form's number fields.
func tenantNumbers() []string {
	names := []string{"subject", "subject-burst", "context", "context-burst", "wait", "resident"}
	for _, name := range approvable {
		names = append(names, "approvers-"+name)
	}
	return names
}

func changeSettings(v *request, _ string, f formValues) (outcome, error) {
	s, err := readEdited(v, v.api.Settings)
	if err != nil {
		return outcome{}, err
	}
	ctx := client.WithBase(v.ctx, s)

	edited := func(name string) bool { return f.Has(name) && !f.unchanged(name) }
	passkeysEdited := v.user.PasskeyAddress != "" && !f.unchanged(passkeyRoles)
	if !passkeysEdited && !slices.ContainsFunc(append(tenantNumbers(), operatorScope, transitFormat), edited) {
		return notDone("Nothing changed."), nil
	}

	numbers := map[string]int{}
	for _, name := range tenantNumbers() {
		if numbers[name], err = f.number(name); err != nil {
			return outcome{}, err
		}
	}
	for _, name := range []string{"wait", "resident"} { // the API would take 0 for the default
		if f.Has(name) && numbers[name] == 0 {
			return outcome{}, &fieldError{name, "must be at least 1"}
		}
	}

	s.SubjectRate = wire.Rate{PerSecond: uint32(numbers["subject"]), Burst: uint32(numbers["subject-burst"])} //nolint:gosec // formValues.number checks the range
	s.ContextRate = wire.Rate{PerSecond: uint32(numbers["context"]), Burst: uint32(numbers["context-burst"])} //nolint:gosec // formValues.number checks the range
	s.OperatorAuditScope = f.text(operatorScope)
	if edited("wait") {
		s.DestroyWaitDays = numbers["wait"]
	}
	s.ResidentKeyLimit = uint32(numbers["resident"]) //nolint:gosec // formValues.number checks the range
	if value := f.text(transitFormat); value != "" {
		s.ForbidTransitFormat = new(value == "forbidden")
	}
	s.Approvals = []wire.ApprovalRule{}
	for _, name := range approvable {
		if n := numbers["approvers-"+name]; n > 0 {
			s.Approvals = append(s.Approvals, wire.ApprovalRule{Act: name, Approvers: n})
		}
	}
	if v.user.PasskeyAddress != "" {
		s.PasskeyRoles = append([]string{}, f.Values[passkeyRoles]...) // non-nil, so an empty list clears the setting
	}
	changed, err := v.api.ChangeSettings(ctx, wire.ChangeSettingsRequest{Settings: s, Reason: f.text("reason")})
	if changed.Approval != nil {
		return outcome{approval: changed.Approval}, err
	}
	return done("The settings were saved and apply on all nodes."), err
}

func algorithmsPage(v *request) (*page, error) {
	fips, err := v.api.FIPS(v.ctx)
	if err != nil {
		return nil, err
	}
	algorithms, err := v.api.Algorithms(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Algorithm", "Class", "Security strength", "Quantum-safe", "FIPS-approved", "Allowed for new data", "Standard"}}
	for _, a := range algorithms {
		t.Rows = append(t.Rows, []cell{
			text(a.Name), text(a.Class), text(strconv.Itoa(a.SecurityBits) + " bits"), boolCell(a.QuantumSafe), text(a.ApprovedAlgorithm), boolCell(a.Protect), text(a.Source),
		})
	}
	return &page{Title: "Algorithms and FIPS", Buttons: v.procedureLinks("fips"), Sections: []section{
		{Title: "FIPS 140", Facts: []fact{
			{"Mode", text(fips.Mode)}, {"Validated only", boolCell(fips.ValidatedOnly)},
			{"Go Cryptographic Module", text(cmp.Or(fips.ModuleSnapshot, fips.Module))},
			{"CMVP certificate", text(cmp.Or(fips.Certificate, "none"))}, {"Module validated", boolCell(fips.ValidatedModule)},
			{"TLS restricted", boolCell(fips.TLSRestricted)}, {"HSM", text(fips.Token)},
		}},
		{Title: "Algorithms", Table: t},
	}}, nil
}
