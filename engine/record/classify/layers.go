package classify

import "slices"

// Category is the kind of data.
type Category string

// Categories.
const (
	PersonalIdentifier   Category = "personal_identifier"
	Financial            Category = "financial"
	Health               Category = "health"
	Authentication       Category = "authentication"
	BusinessConfidential Category = "business_confidential"
	GeneralData          Category = "general"
)

// Sensitivity rates the harm that disclosure would cause.
type Sensitivity string

// Sensitivities, from highest to lowest.
const (
	SensitivityCritical Sensitivity = "critical"
	SensitivityHigh     Sensitivity = "high"
	SensitivityMedium   Sensitivity = "medium"
	SensitivityLow      Sensitivity = "low"
)

// Usage is the state in which the data needs protection. Empty means AtRest.
type Usage string

// Usages.
const (
	AtRest    Usage = "at_rest"
	InTransit Usage = "in_transit"
	InUse     Usage = "in_use"
	Streaming Usage = "streaming"
)

// Deletion is the method for deleting data after its retention period. Empty means DeletionStandard.
type Deletion string

// Deletion methods.
const (
	DeletionCryptoShred Deletion = "crypto_shred" // the keys are destroyed
	DeletionSecure      Deletion = "secure_delete"
	DeletionStandard    Deletion = "standard"
)

// Adversary is a class of attacker.
type Adversary string

// Adversaries.
const (
	OpportunisticAttacker Adversary = "opportunistic_attacker"
	OrganizedCrime        Adversary = "organized_crime"
	NationState           Adversary = "nation_state"
	InsiderThreat         Adversary = "insider_threat"
	QuantumComputer       Adversary = "quantum_computer"
)

// Frequency is how often the data is accessed. Empty means unspecified.
type Frequency string

// Frequencies.
const (
	FrequencyHigh   Frequency = "high"
	FrequencyMedium Frequency = "medium"
	FrequencyLow    Frequency = "low"
	FrequencyRare   Frequency = "rare"
)

var (
	categories = []Category{
		PersonalIdentifier, Financial, Health, Authentication, BusinessConfidential, GeneralData,
	}
	sensitivities = []Sensitivity{SensitivityCritical, SensitivityHigh, SensitivityMedium, SensitivityLow}
	usages        = []Usage{AtRest, InTransit, InUse, Streaming}
	deletions     = []Deletion{DeletionCryptoShred, DeletionSecure, DeletionStandard}
	adversaries   = []Adversary{OpportunisticAttacker, OrganizedCrime, NationState, InsiderThreat, QuantumComputer}
	frequencies   = []Frequency{FrequencyHigh, FrequencyMedium, FrequencyLow, FrequencyRare}
)

// Layers is the user-supplied classification of a context's data. It is part of the replicated state, so its CBOR field
// numbers must never be changed or reused. For the same reason it has no floating-point fields, which encoders round
// differently. Values are never modified in place and are safe for concurrent use.
type Layers struct {
	DataIdentity   DataIdentity   `cbor:"1,keyasint,omitempty"`
	Regulatory     Regulatory     `cbor:"2,keyasint,omitempty"`
	ThreatModel    ThreatModel    `cbor:"3,keyasint,omitempty"`
	AccessPatterns AccessPatterns `cbor:"4,keyasint,omitempty"`
}

// DataIdentity describes the data. Category and Sensitivity are required.
type DataIdentity struct {
	Category             Category    `cbor:"1,keyasint,omitempty"`
	Subcategory          string      `cbor:"2,keyasint,omitempty"`
	Sensitivity          Sensitivity `cbor:"3,keyasint,omitempty"`
	UsageContext         Usage       `cbor:"4,keyasint,omitempty"`
	PII                  bool        `cbor:"5,keyasint,omitempty"` // personally identifiable information
	PHI                  bool        `cbor:"6,keyasint,omitempty"` // protected health information
	PCI                  bool        `cbor:"7,keyasint,omitempty"` // payment card data
	NotificationRequired bool        `cbor:"8,keyasint,omitempty"` // a breach must be reported to those affected
	Examples             []string    `cbor:"9,keyasint,omitempty"` // example field types, not actual data
}

// Regulatory describes legal and contractual requirements.
type Regulatory struct {
	Frameworks         []string  `cbor:"1,keyasint,omitempty"` // names such as PCI-DSS
	DataResidency      Residency `cbor:"2,keyasint,omitempty"`
	Retention          Retention `cbor:"3,keyasint,omitempty"`
	CrossBorderAllowed bool      `cbor:"4,keyasint,omitempty"`
}

// Residency restricts where the data may be stored. An empty AllowedRegions allows any region that is not prohibited.
type Residency struct {
	AllowedRegions    []string `cbor:"1,keyasint,omitempty"`
	ProhibitedRegions []string `cbor:"2,keyasint,omitempty"`
}

// Retention specifies how long the data is kept. Zero means no limit.
type Retention struct {
	MinimumDays    uint32   `cbor:"1,keyasint,omitempty"`
	MaximumDays    uint32   `cbor:"2,keyasint,omitempty"`
	DeletionMethod Deletion `cbor:"3,keyasint,omitempty"`
}

// ThreatModel describes the expected attackers and how long the data needs protection.
type ThreatModel struct {
	Adversaries   []Adversary `cbor:"1,keyasint,omitempty"`
	AttackVectors []string    `cbor:"2,keyasint,omitempty"`
	// ProtectionLifetimeDays is how long the data must stay secret; 0 means unspecified.
	ProtectionLifetimeDays uint32 `cbor:"3,keyasint,omitempty"`
}

// AccessPatterns describes how the data is used. Zero means unspecified.
type AccessPatterns struct {
	Frequency            Frequency `cbor:"1,keyasint,omitempty"`
	OperationsPerSecond  uint32    `cbor:"2,keyasint,omitempty"`
	LatencyRequirementMS uint32    `cbor:"3,keyasint,omitempty"`
	BatchOperations      bool      `cbor:"4,keyasint,omitempty"`
	SearchRequired       bool      `cbor:"5,keyasint,omitempty"`
}

func (l *Layers) usage() Usage {
	if l.DataIdentity.UsageContext == "" {
		return AtRest
	}
	return l.DataIdentity.UsageContext
}

func (l *Layers) hasAdversary(a Adversary) bool { return slices.Contains(l.ThreatModel.Adversaries, a) }
