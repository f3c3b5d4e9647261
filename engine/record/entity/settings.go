package entity

import (
	"cmp"
	"fmt"
	"slices"
)

// Rate is a rate limit of PerSecond requests on average, with bursts of up to Burst. A PerSecond of 0 means unlimited.
type Rate struct {
	PerSecond uint32 `cbor:"1,keyasint"`
	Burst     uint32 `cbor:"2,keyasint"`
}

// Budget limits the number of records and plaintext bytes decrypted in any time window. The Seconds field is the
// window's length. A limit of zero means unlimited.
type Budget struct {
	Records uint64 `cbor:"1,keyasint,omitempty"`
	Bytes   uint64 `cbor:"2,keyasint,omitempty"`
	Seconds uint32 `cbor:"3,keyasint"`
}

// ApprovalAction is an operation that can require approval.
type ApprovalAction string

// Approval actions.
const (
	ActionDestroyKey     ApprovalAction = "key.destroy"
	ActionDeleteTenant   ApprovalAction = "tenant.delete"
	ActionChangeSettings ApprovalAction = "settings.change"
	// ActionEnrollKMIPClient is access to an existing KMIP store. It requires cluster protocol version 5.
	ActionEnrollKMIPClient ApprovalAction = "kmip-client.enroll"
)

// ActionAdoptKey is the adoption of a key pair. It is not a tenant setting: it always needs AdoptionApprovers
// approvals, unless an operator adopts a key for their own tenant and no other user could approve.
const ActionAdoptKey ApprovalAction = "key.adopt"

// AdoptionApprovers is the number of users other than the requester who must approve an adoption.
const AdoptionApprovers = 1

// ApprovalActions lists the operations for which a tenant's settings can require approval.
var ApprovalActions = []ApprovalAction{ActionDestroyKey, ActionDeleteTenant, ActionChangeSettings, ActionEnrollKMIPClient}

// ApprovalRule requires an action to be approved by a number of users other than the requester.
type ApprovalRule struct {
	Act       ApprovalAction `cbor:"1,keyasint"`
	Approvers uint8          `cbor:"2,keyasint"` // 1 to MaxApprovers
}

// MaxApprovers is the maximum number of approvers for an action.
const MaxApprovers = 10

// Settings holds a tenant's owner-controlled settings. The zero value is the default.
type Settings struct {
	AddressRate Rate `cbor:"1,keyasint"` // per source address, across all subjects of the tenant
	SubjectRate Rate `cbor:"2,keyasint"` // per application or user
	ContextRate Rate `cbor:"3,keyasint"` // per context
	// Budget is the decryption budget per application and context, unless a grant overrides it; nil means unlimited.
	Budget *Budget `cbor:"4,keyasint,omitempty"`
	// Approvals lists the actions that require approval.
	Approvals []ApprovalRule `cbor:"5,keyasint,omitempty"`
	// DestroyWait is the waiting period before a scheduled destruction, in milliseconds; 0 means DefaultDestroyWait.
	DestroyWait int64 `cbor:"6,keyasint,omitempty"`
	// Revision counts the changes to the settings, so that concurrent updates can be detected.
	Revision uint32 `cbor:"7,keyasint,omitempty"`
	// PasskeyRoles lists the roles that require a passkey. If a user with such a role signs in without a passkey, the
	// session can only register a passkey.
	PasskeyRoles []Role `cbor:"8,keyasint,omitempty"`
	// ResidentKeyLimit is the maximum number of resident key versions; 0 means DefaultResidentKeyLimit. It requires
	// cluster protocol version 4.
	ResidentKeyLimit uint32 `cbor:"9,keyasint,omitempty"`
	// OperatorAuditScope is what the operator role alone lets a user of this tenant read in the audit log; empty means
	// TenantScope. It requires cluster protocol version 4.
	OperatorAuditScope AuditScope `cbor:"10,keyasint,omitempty"`
	// ForbidTransitFormat blocks encryption in the transit format; existing ciphertexts still decrypt. New and rotated
	// transit keys then use format 4. It requires cluster protocol version 4.
	ForbidTransitFormat bool `cbor:"20,keyasint,omitempty"`
	// AllowedProviders lists the providers that operators may configure for the tenant, by the IDs of
	// clustersettings.Admission.
	AllowedProviders []string `cbor:"41,keyasint,omitempty" since:"6"`
}

// MaxAllowedProviders limits Settings.AllowedProviders.
const MaxAllowedProviders = 32

// AuditScope is a part of the audit log.
type AuditScope string

// The audit scopes.
const (
	TenantScope    AuditScope = "tenant"    // the tenant's records and appliance-level records
	ApplianceScope AuditScope = "appliance" // only appliance-level records
)

// OperatorScope returns the effective value of OperatorAuditScope.
func (s *Settings) OperatorScope() AuditScope { return cmp.Or(s.OperatorAuditScope, TenantScope) }

// Limits on a tenant's resident key versions. The default is a quarter of the 256 objects that a YubiHSM 2 holds.
const (
	DefaultResidentKeyLimit = 64
	MaxResidentKeyLimit     = 10_000
)

// DefaultDestroyWait is the default destruction waiting period: seven days, in milliseconds.
const DefaultDestroyWait = 7 * 24 * 60 * 60 * 1000

// maxWindow is the longest window of a decryption budget, in seconds. maxDestroyWait is the longest waiting period
// before a destruction, in milliseconds.
const (
	maxWindow      = 366 * 24 * 60 * 60
	maxDestroyWait = 366 * 24 * 60 * 60 * 1000
)

// Validate returns an error for the first invalid field.
func (s *Settings) Validate() error {
	for name, r := range map[string]Rate{"address_rate": s.AddressRate, "subject_rate": s.SubjectRate, "context_rate": s.ContextRate} {
		if r.PerSecond > 0 && r.Burst == 0 {
			return fmt.Errorf("%s has a burst of 0, which would reject every request; set it to at least 1", name)
		}
	}
	if s.Budget != nil {
		if err := s.Budget.Validate(); err != nil {
			return err
		}
	}
	for i, r := range s.Approvals {
		switch {
		case !slices.Contains(ApprovalActions, r.Act):
			return fmt.Errorf("action %q does not support approval; use key.destroy, tenant.delete, settings.change or kmip-client.enroll", r.Act)
		case r.Approvers == 0 || r.Approvers > MaxApprovers:
			return fmt.Errorf("action %s must have 1 to %d approvers, not %d", r.Act, MaxApprovers, r.Approvers)
		case slices.ContainsFunc(s.Approvals[:i], func(b ApprovalRule) bool { return b.Act == r.Act }):
			return fmt.Errorf("action %s is listed twice; remove the duplicate", r.Act)
		}
	}
	if len(s.PasskeyRoles) > 0 && !ValidRoles(s.PasskeyRoles) {
		return fmt.Errorf("the roles that require a passkey must be known roles without duplicates")
	}
	if s.ResidentKeyLimit > MaxResidentKeyLimit {
		return fmt.Errorf("resident_key_limit must be between 1 and %d", MaxResidentKeyLimit)
	}
	if scope := s.OperatorScope(); scope != TenantScope && scope != ApplianceScope {
		return fmt.Errorf("operator_audit_scope must be %s or %s", TenantScope, ApplianceScope)
	}
	if s.DestroyWait < 0 || s.DestroyWait > maxDestroyWait {
		return fmt.Errorf("the destruction waiting period must be between 0 and 366 days")
	}
	return nil
}

// Validate returns an error if the budget's window is out of range.
func (b *Budget) Validate() error {
	if b.Seconds == 0 || b.Seconds > maxWindow {
		return fmt.Errorf("the budget window must be 1 to %d seconds, not %d", maxWindow, b.Seconds)
	}
	return nil
}

// EffectiveSettings returns the settings of a tenant, never nil.
func (t *Tenant) EffectiveSettings() *Settings {
	if t == nil || t.Settings == nil {
		return &Settings{}
	}
	return t.Settings
}

// DestructionDelay returns the effective destruction waiting period in milliseconds.
func (s *Settings) DestructionDelay() int64 {
	if s.DestroyWait == 0 {
		return DefaultDestroyWait
	}
	return s.DestroyWait
}

// Approvers returns the number of approvals that an action requires, or 0.
func (s *Settings) Approvers(a ApprovalAction) int {
	for _, r := range s.Approvals {
		if r.Act == a {
			return int(r.Approvers)
		}
	}
	return 0
}

// MaxResidentKeys returns the effective limit on the tenant's resident key versions.
func (s *Settings) MaxResidentKeys() uint32 {
	return cmp.Or(s.ResidentKeyLimit, DefaultResidentKeyLimit)
}
