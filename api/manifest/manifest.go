// Package manifest implements declarative configuration: 'cryptoserve apply' and 'cryptoserve export'. A manifest is a
// YAML or JSON file that declares a tenant's objects by name. The package uses only the REST API, so roles, approvals
// and audit logging apply as they do to any other client.
//
// Parse reads a manifest, NewPlan validates it against the tenant and computes the ordered changes, and Plan.Apply
// makes them. Export returns the tenant's current state as a manifest.
//
// A field that an object omits keeps its current value, or takes the API's default if the object is new. A field that
// is present replaces the current value as a whole, even if it is a list or a mapping. The only exception is
// Application.ClientKeys. A replacement that would lose a protection by omitting a member is rejected; see omissions.go.
//
// A plan holds back each change that would restore access that was withdrawn outside a manifest; see withdrawn.go.
package manifest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// Version is the version of the manifest format.
const Version = 1

// Manifest describes a tenant. The JSON tags of its types define the file format.
type Manifest struct {
	Version         int           `json:"version"`
	Deferrable      []string      `json:"deferrable,omitempty"` // what may become a manual change instead of an error
	Contexts        []Context     `json:"contexts"`
	TransitKeys     []TransitKey  `json:"transit_keys,omitempty"`
	DeletedContexts []string      `json:"deleted_contexts,omitempty"` // names that other objects still refer to
	Keys            []Key         `json:"keys"`
	Policies        []Policy      `json:"policies"`
	Issuers         []Issuer      `json:"issuers"`
	SecretStores    []SecretStore `json:"secret_stores,omitempty"`
	Applications    []Application `json:"applications"`
	Settings        Settings      `json:"settings"`
}

// Values of the status field.
const (
	active   = "active"
	disabled = "disabled"
)

// Context declares a context.
type Context struct {
	Name             string               `json:"name"`
	Description      string               `json:"description"`
	Status           string               `json:"status,omitempty"`
	Algorithm        string               `json:"algorithm"`
	Format           int                  `json:"format"`
	Derivation       string               `json:"derivation"`
	RotationDays     int                  `json:"rotation_days"`
	RotateAfter      uint32               `json:"rotate_after"`
	SelfService      bool                 `json:"self_service"`
	Consistency      string               `json:"consistency"`
	ClientKeySeconds int                  `json:"client_key_seconds"`
	AlgorithmPolicy  wire.AlgorithmPolicy `json:"algorithm_policy"`
	Layers           wire.Layers          `json:"layers"` // the zero value means unclassified
}

// Values of Key.Origin.
const (
	generated = "generated"
	imported  = "imported"
	adopted   = "adopted"
)

// Key declares a named key.
type Key struct {
	Name         string `json:"name"`
	Description  string `json:"description"`
	Status       string `json:"status,omitempty"`
	Context      string `json:"context"`
	Algorithm    string `json:"algorithm"`
	Purpose      string `json:"purpose"`
	Protection   string `json:"protection"`
	Origin       string `json:"origin"` // of the oldest version
	RotationDays int    `json:"rotation_days"`
}

// Policy declares a policy.
type Policy struct {
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Enabled     bool     `json:"enabled"`
	Expression  string   `json:"expression"`
	Message     string   `json:"message"`
	Enforcement string   `json:"enforcement"`
	Contexts    []string `json:"contexts"`
	Operations  []string `json:"operations"`
}

// Issuer declares a trusted issuer of workload tokens.
type Issuer struct {
	Name      string `json:"name"`
	Issuer    string `json:"issuer"`
	Audience  string `json:"audience"`
	Discovery bool   `json:"discovery"`
	JWKS      KeySet `json:"jwks,omitempty"`
}

// KeySet is a decoded JWK Set (RFC 7517). A manifest gives it as a mapping or as a string that contains JSON.
type KeySet map[string]any

// Application declares an application, which is identified by its name and environment.
type Application struct {
	Name          string              `json:"name"`
	Environment   string              `json:"environment"`
	Team          string              `json:"team"`
	Description   string              `json:"description"`
	Status        string              `json:"status,omitempty"`
	Grants        []wire.Grant        `json:"grants"`
	PrefixGrants  []wire.PrefixGrant  `json:"prefix_grants"`
	SecretGrants  []wire.SecretGrant  `json:"secret_grants"`
	SigningGrants []wire.SigningGrant `json:"signing_grants"`
	Bindings      []Binding           `json:"bindings"`
	// ClientKeys are added if they are missing, but never removed, because clients also register keys at run time.
	// Export omits them: an export must not restore a revoked key or let a credential into another cluster.
	ClientKeys []wire.NewClientKey `json:"client_keys,omitempty"`
}

// label returns the name by which the CLI addresses the application.
func (a *Application) label() string {
	if a.Environment == "" {
		return a.Name
	}
	return a.Name + "/" + a.Environment
}

// Binding declares which workloads may authenticate as an application.
type Binding struct {
	Issuer  string                `json:"issuer"`
	Subject string                `json:"subject"`
	Claims  []wire.ClaimCondition `json:"claims,omitempty"`
	// RoleRequired is unchanged if it is omitted, so that a manifest never widens a binding by accident.
	RoleRequired  bool `json:"role_required,omitempty"`
	TTLSeconds    int  `json:"ttl_seconds,omitempty"`
	MaxTTLSeconds int  `json:"max_ttl_seconds,omitempty"`
	Periodic      bool `json:"periodic,omitempty"`
}

// Settings declares the tenant's settings.
type Settings struct {
	AddressRate         wire.Rate           `json:"address_rate"`
	SubjectRate         wire.Rate           `json:"subject_rate"`
	ContextRate         wire.Rate           `json:"context_rate"`
	DecryptBudget       wire.Budget         `json:"decrypt_budget"` // the zero value means no budget
	Approvals           []wire.ApprovalRule `json:"approvals"`
	DestroyWaitDays     int                 `json:"destroy_wait_days"`
	PasskeyRoles        []string            `json:"passkey_roles"`
	ResidentKeyLimit    uint32              `json:"resident_key_limit,omitempty"`
	OperatorAuditScope  string              `json:"operator_audit_scope,omitempty"`
	ForbidTransitFormat bool                `json:"forbid_transit_format"`
}

// Problem is an error in a manifest.
type Problem struct {
	File    string `json:"file,omitempty"`
	Line    int    `json:"line"`            // 1-based; 0 if the problem concerns the whole file
	Field   string `json:"field,omitempty"` // such as contexts[0].algorithm
	Message string `json:"message"`
}

func (p Problem) String() string {
	text := p.Message
	if p.Field != "" {
		text = p.Field + ": " + text
	}
	if p.Line != 0 {
		text = fmt.Sprintf("line %d: %s", p.Line, text)
	}
	if p.File != "" {
		text = p.File + ": " + text
	}
	return text
}

// Problems is the error for an invalid manifest. It is sorted by file and line.
type Problems []Problem

func (ps Problems) Error() string {
	lines := make([]string, len(ps))
	for i, p := range ps {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}

// sortedBy returns a sorted copy of a list. The copy is never nil, so that equal lists have the same encoding.
func sortedBy[T any](list []T, key func(T) string) []T {
	out := append([]T{}, list...)
	slices.SortStableFunc(out, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
	return out
}

// sortedSet returns the distinct strings of a list in order. The result is never nil.
func sortedSet(list []string) []string {
	return slices.Compact(sortedBy(list, func(s string) string { return s }))
}
