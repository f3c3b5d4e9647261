package classify

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

// fullLayers returns valid layers in which everything is stated.
func fullLayers() *Layers {
	return &Layers{
		DataIdentity: DataIdentity{
			Category: Financial, Subcategory: "payment", Sensitivity: SensitivityHigh, UsageContext: InTransit,
			PII: true, PHI: true, PCI: true, NotificationRequired: true, Examples: []string{"card number", "Kontonummer größer"},
		},
		Regulatory: Regulatory{
			Frameworks:         []string{"PCI-DSS", "GDPR"},
			DataResidency:      Residency{AllowedRegions: []string{"eu"}, ProhibitedRegions: []string{"us"}},
			Retention:          Retention{MinimumDays: 30, MaximumDays: 3650, DeletionMethod: DeletionCryptoShred},
			CrossBorderAllowed: true,
		},
		ThreatModel: ThreatModel{
			Adversaries: []Adversary{OrganizedCrime, NationState}, AttackVectors: []string{"stolen disk"}, ProtectionLifetimeDays: 2555,
		},
		AccessPatterns: AccessPatterns{
			Frequency: FrequencyHigh, OperationsPerSecond: 2000, LatencyRequirementMS: 5, BatchOperations: true, SearchRequired: true,
		},
	}
}

// numbered returns n different texts.
func numbered(n int) []string {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = "text " + strconv.Itoa(i)
	}
	return texts
}

func TestValidateAccepts(t *testing.T) {
	longest := fullLayers()
	longest.DataIdentity.Subcategory = strings.Repeat("s", TextMax)
	longest.DataIdentity.Examples = append(numbered(ListMax-1), strings.Repeat("e", ExampleMax))
	longest.Regulatory.Frameworks = append(numbered(ListMax-1), strings.Repeat("f", TextMax))
	longest.Regulatory.Retention = Retention{MinimumDays: DaysMax, MaximumDays: DaysMax}
	longest.ThreatModel.ProtectionLifetimeDays = DaysMax
	longest.ThreatModel.Adversaries = slices.Clone(adversaries)
	unlimited := fullLayers()
	unlimited.Regulatory.Retention.MaximumDays = 0
	for name, l := range map[string]*Layers{
		"everything stated": fullLayers(), "everything longest": longest, "no maximum of retention": unlimited,
		"least": {DataIdentity: DataIdentity{Category: GeneralData, Sensitivity: SensitivityLow}},
	} {
		if err := l.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestValidateAcceptsEveryWord(t *testing.T) {
	try := func(word string, change func(l *Layers)) {
		t.Helper()
		l := fullLayers()
		change(l)
		if err := l.Validate(); err != nil {
			t.Errorf("%s: %v", word, err)
		}
	}
	for _, w := range categories {
		try(string(w), func(l *Layers) { l.DataIdentity.Category = w })
	}
	for _, w := range sensitivities {
		try(string(w), func(l *Layers) { l.DataIdentity.Sensitivity = w })
	}
	for _, w := range usages {
		try(string(w), func(l *Layers) { l.DataIdentity.UsageContext = w })
	}
	for _, w := range deletions {
		try(string(w), func(l *Layers) { l.Regulatory.Retention.DeletionMethod = w })
	}
	for _, w := range adversaries {
		try(string(w), func(l *Layers) { l.ThreatModel.Adversaries = []Adversary{w} })
	}
	for _, w := range frequencies {
		try(string(w), func(l *Layers) { l.AccessPatterns.Frequency = w })
	}
}

func TestValidateRefuses(t *testing.T) {
	long := strings.Repeat("x", TextMax+1)
	tests := []struct {
		field, detail string
		change        func(l *Layers)
	}{
		{"data_identity.category", "one of personal_identifier, ", func(l *Layers) { l.DataIdentity.Category = "secret-word" }},
		{"data_identity.category", "one of ", func(l *Layers) { l.DataIdentity.Category = "" }},
		{"data_identity.subcategory", "at most 64 bytes", func(l *Layers) { l.DataIdentity.Subcategory = long }},
		{"data_identity.subcategory", "printable", func(l *Layers) { l.DataIdentity.Subcategory = "a\nb" }},
		{"data_identity.subcategory", "printable", func(l *Layers) { l.DataIdentity.Subcategory = "\xff" }},
		{"data_identity.sensitivity", "one of critical, high, medium, low", func(l *Layers) { l.DataIdentity.Sensitivity = "Critical" }},
		{"data_identity.sensitivity", "one of ", func(l *Layers) { l.DataIdentity.Sensitivity = "" }},
		{"data_identity.usage_context", "one of at_rest, in_transit, in_use, streaming", func(l *Layers) {
			l.DataIdentity.UsageContext = "disk"
		}},
		{"data_identity.examples", "at most 32 items", func(l *Layers) { l.DataIdentity.Examples = numbered(33) }},
		{"data_identity.examples[1]", "at most 128 bytes", func(l *Layers) { l.DataIdentity.Examples[1] = strings.Repeat("x", 129) }},
		{"data_identity.examples[1]", "empty", func(l *Layers) { l.DataIdentity.Examples[1] = "" }},
		{"regulatory.frameworks", "at most 32 items", func(l *Layers) { l.Regulatory.Frameworks = numbered(33) }},
		{"regulatory.frameworks[0]", "at most 64 bytes", func(l *Layers) { l.Regulatory.Frameworks[0] = long }},
		{"regulatory.frameworks[1]", "twice", func(l *Layers) { l.Regulatory.Frameworks[1] = "PCI-DSS" }},
		{"regulatory.data_residency.allowed_regions", "at most 32 items", func(l *Layers) {
			l.Regulatory.DataResidency.AllowedRegions = numbered(33)
		}},
		{"regulatory.data_residency.allowed_regions[0]", "at most 64 bytes", func(l *Layers) {
			l.Regulatory.DataResidency.AllowedRegions[0] = long
		}},
		{"regulatory.data_residency.prohibited_regions", "at most 32 items", func(l *Layers) {
			l.Regulatory.DataResidency.ProhibitedRegions = numbered(33)
		}},
		{"regulatory.data_residency.prohibited_regions[0]", "at most 64 bytes", func(l *Layers) {
			l.Regulatory.DataResidency.ProhibitedRegions[0] = long
		}},
		{"regulatory.data_residency.prohibited_regions[1]", "allowed_regions", func(l *Layers) {
			l.Regulatory.DataResidency.ProhibitedRegions = []string{"us", "eu"}
		}},
		{"regulatory.retention.minimum_days", "at most 100 years", func(l *Layers) { l.Regulatory.Retention.MinimumDays = DaysMax + 1 }},
		{"regulatory.retention.maximum_days", "at most 100 years", func(l *Layers) { l.Regulatory.Retention.MaximumDays = DaysMax + 1 }},
		{"regulatory.retention.maximum_days", "minimum_days", func(l *Layers) { l.Regulatory.Retention.MaximumDays = 29 }},
		{"regulatory.retention.deletion_method", "one of crypto_shred, secure_delete, standard", func(l *Layers) {
			l.Regulatory.Retention.DeletionMethod = "burn"
		}},
		{"threat_model.adversaries", "at most 32 items", func(l *Layers) { l.ThreatModel.Adversaries = make([]Adversary, 33) }},
		{"threat_model.adversaries[1]", "one of opportunistic_attacker, ", func(l *Layers) { l.ThreatModel.Adversaries[1] = "aliens" }},
		{"threat_model.adversaries[0]", "one of ", func(l *Layers) { l.ThreatModel.Adversaries[0] = "" }},
		{"threat_model.adversaries[1]", "twice", func(l *Layers) { l.ThreatModel.Adversaries[1] = OrganizedCrime }},
		{"threat_model.attack_vectors", "at most 32 items", func(l *Layers) { l.ThreatModel.AttackVectors = numbered(33) }},
		{"threat_model.attack_vectors[0]", "at most 64 bytes", func(l *Layers) { l.ThreatModel.AttackVectors[0] = long }},
		{"threat_model.protection_lifetime_days", "at most 100 years", func(l *Layers) {
			l.ThreatModel.ProtectionLifetimeDays = DaysMax + 1
		}},
		{"access_patterns.frequency", "one of high, medium, low, rare", func(l *Layers) { l.AccessPatterns.Frequency = "always" }},
	}
	for _, tt := range tests {
		t.Run(tt.field+" "+tt.detail, func(t *testing.T) {
			l := fullLayers()
			tt.change(l)
			err := l.Validate()
			var f *fault.Error
			if !errors.As(err, &f) || f.Kind != fault.Malformed || len(f.Fields) != 1 {
				t.Fatalf("answer %v", err)
			}
			if got := f.Fields[0]; got.Name != tt.field || !strings.Contains(got.Detail, tt.detail) {
				t.Errorf("refused %q for %q", got.Name, got.Detail)
			}
		})
	}
}

func TestValidateReportsFirstError(t *testing.T) {
	l := fullLayers()
	l.DataIdentity.Sensitivity, l.AccessPatterns.Frequency = "?", "?"
	var f *fault.Error
	if err := l.Validate(); !errors.As(err, &f) || len(f.Fields) != 1 || f.Fields[0].Name != "data_identity.sensitivity" {
		t.Errorf("answer %+v", f)
	}
}
