package rules

// Enforcement levels, as spelled in the API.
const (
	Enforce = "enforce" // a violation denies the operation
	Warn    = "warn"    // a violation returns a warning and is audited
	None    = "none"    // a violation is only audited
)

// Default is a built-in policy template.
type Default struct {
	Name        string
	Description string
	Message     string // shown to the caller on a violation
	Enforcement string
	Expression  string
}

// Defaults returns the built-in policy templates in display order. They restrict only operations on new data, such as
// encryption and signing, so existing data stays readable. Their key size requirements apply only to algorithms that
// use a symmetric cipher. Other algorithms are checked by algorithm.security_bits.
func Defaults() []Default {
	return []Default{
		{
			Name: "minimum-encryption-strength",
			Description: "Requires 256-bit keys for data of critical or high sensitivity, and at least 128-bit " +
				"keys otherwise.",
			Message:     "the key is too short for the context's sensitivity",
			Enforcement: Enforce,
			Expression: "operation_class != 'protect' || algorithm.cipher == '' || " +
				"algorithm.key_bits >= (context.sensitivity in ['critical', 'high'] ? 256 : 128)",
		},
		{
			Name:        "no-legacy-algorithms",
			Description: "Forbids protecting new data with less than 128-bit security, or in CBC or XTS mode.",
			Message:     "legacy algorithms are not allowed",
			Enforcement: Enforce,
			Expression: "operation_class != 'protect' || " +
				"(algorithm.security_bits >= 128 && !(algorithm.mode in ['cbc', 'xts']))",
		},
		{
			Name:        "pii-requires-context",
			Description: "Requires a dedicated context for personal data.",
			Message:     "personal data requires a dedicated context",
			Enforcement: Enforce,
			Expression:  "operation_class != 'protect' || !context.pii || !(context.name in ['', 'default', 'general'])",
		},
		{
			Name: "quantum-readiness-warning",
			Description: "Warns if data that must stay protected for more than ten years uses an algorithm that " +
				"is not quantum-resistant.",
			Message:     "long-lived data should use a quantum-resistant algorithm",
			Enforcement: Warn,
			Expression: "operation_class != 'protect' || context.protection_lifetime_years <= 10.0 || " +
				"algorithm.quantum_resistant",
		},
		{
			Name:        "high-frequency-hardware-acceleration",
			Description: "Records when a high-frequency context uses a cipher without hardware acceleration.",
			Message:     "high-frequency contexts should use a hardware-accelerated cipher",
			Enforcement: None,
			Expression: "operation_class != 'protect' || context.frequency != 'high' || algorithm.cipher == '' || " +
				"algorithm.hardware_acceleration",
		},
		{
			Name:        "hipaa-compliance",
			Description: "Requires 256-bit keys and detailed auditing for health data.",
			Message:     "health data requires a 256-bit key and detailed auditing",
			Enforcement: Enforce,
			Expression: "operation_class != 'protect' || !(context.phi || 'HIPAA' in context.frameworks) || " +
				"((algorithm.cipher == '' || algorithm.key_bits >= 256) && context.audit_level in ['full', 'detailed'])",
		},
		{
			Name:        "pci-dss-compliance",
			Description: "Requires at least 128-bit security and detailed auditing for cardholder data.",
			Message:     "cardholder data requires 128-bit security and detailed auditing",
			Enforcement: Enforce,
			Expression: "operation_class != 'protect' || !(context.pci || 'PCI-DSS' in context.frameworks) || " +
				"(algorithm.security_bits >= 128 && context.audit_level in ['full', 'detailed'])",
		},
	}
}
