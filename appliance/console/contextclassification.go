package console

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/classify"
)

const daysPerYear = 365

var sensitivities = []choice{
	{Value: "", Label: "not specified"},
	{Value: "low", Label: "low: disclosure causes no harm"},
	{Value: "medium", Label: "medium: disclosure is embarrassing"},
	{Value: "high", Label: "high: disclosure harms individuals or the organization"},
	{Value: "critical", Label: "critical: disclosure is catastrophic"},
}

var dataTypes = []choice{
	{Value: "pii", Label: "Personal data (PII)"},
	{Value: "phi", Label: "Health data (PHI)"},
	{Value: "pci", Label: "Payment card data (PCI)"},
}

// layerFields are the form fields that classify a context's data. The API recommends an algorithm based on this
// classification.
var layerFields = []field{
	{Name: "sensitivity", Label: "Sensitivity", Kind: selectField, Choices: sensitivities, Aliases: []string{"layers.data_identity.sensitivity"}},
	{Name: "kinds", Label: "Data types", Kind: multiSelectField, Choices: dataTypes},
	{
		Name: "years", Label: "Confidentiality period (years)", Kind: numberField,
		Aliases: []string{"layers.threat_model.protection_lifetime_days"}, Help: "Long periods require a post-quantum algorithm.",
	},
}

// editLayerFields returns layerFields with the values of a classification, which may be nil.
func editLayerFields(l *wire.Layers) []field {
	current := formValues{Values: map[string][]string{}}
	if l != nil {
		current.Set("sensitivity", l.DataIdentity.Sensitivity)
		current.Set("years", strconv.Itoa(confidentialityYears(l)))
		current.Values["kinds"] = dataTypesOf(l)
	}

	fields := withSubmitted(layerFields, current)
	fields[0].Help = "The classification can raise the requirements of the algorithm policy, but changes neither the algorithm " +
		"nor the rotation. Clearing it and the next two fields removes it entirely, with any regulatory frameworks."
	return fields
}

// dataTypesOf returns the values of the dataTypes that a classification has.
func dataTypesOf(l *wire.Layers) (kinds []string) {
	has := map[string]bool{"pii": l.DataIdentity.PII, "phi": l.DataIdentity.PHI, "pci": l.DataIdentity.PCI}
	for _, kind := range dataTypes {
		if has[kind.Value] {
			kinds = append(kinds, kind.Value)
		}
	}
	return kinds
}

// confidentialityYears rounds up.
func confidentialityYears(l *wire.Layers) int {
	return (int(l.ThreatModel.ProtectionLifetimeDays) + daysPerYear - 1) / daysPerYear
}

func dataTypesCell(l *wire.Layers) cell {
	var labels []string
	for _, kind := range dataTypes {
		if slices.Contains(dataTypesOf(l), kind.Value) {
			labels = append(labels, kind.Label)
		}
	}
	return listCell(labels, "none")
}

func confidentialityCell(l *wire.Layers) cell {
	switch days := int(l.ThreatModel.ProtectionLifetimeDays); {
	case days == 0:
		return text("not specified")
	case days%daysPerYear == 0:
		return text(plural(days/daysPerYear, "year"))
	default:
		return text(plural(days, "day"))
	}
}

// parseLayers returns the data classification in a form, or nil if the user left it empty. It keeps what the form cannot
// express of the stored one, which may be nil.
func parseLayers(f formValues, stored *wire.Layers) (*wire.Layers, error) {
	years, err := f.numberBetween("years", 0, math.MaxInt32/daysPerYear)
	if err != nil {
		return nil, err
	}
	kinds := f.Values["kinds"]
	sensitivity := f.text("sensitivity")
	if sensitivity == "" && len(kinds) == 0 && years == 0 {
		return nil, nil //nolint:nilnil // no classification
	}

	var layers wire.Layers
	if stored != nil {
		layers = *stored
	}

	data := &layers.DataIdentity
	categoryFollowsTypes := stored == nil || data.Category == categoryOf(data)
	data.Sensitivity = cmp.Or(sensitivity, "medium")
	data.PII = slices.Contains(kinds, "pii")
	data.PHI = slices.Contains(kinds, "phi")
	data.PCI = slices.Contains(kinds, "pci")
	if categoryFollowsTypes {
		data.Category = categoryOf(data)
	}

	if years != confidentialityYears(&layers) {
		layers.ThreatModel.ProtectionLifetimeDays = uint32(years * daysPerYear) //nolint:gosec // the range was checked
	}
	return &layers, nil
}

func categoryOf(data *wire.DataIdentity) string {
	switch {
	case data.PCI:
		return string(classify.Financial)
	case data.PHI:
		return string(classify.Health)
	case data.PII:
		return string(classify.PersonalIdentifier)
	default:
		return string(classify.GeneralData)
	}
}
