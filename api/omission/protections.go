package omission

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// protections lists the members that a replacement resets if it omits them, and whose value restricts something. Their
// own members count too. A member that is added to the API keeps its value when omitted, so this list does not grow.
//
// A policy has none: without contexts, operations or enabled, it applies to more requests.
var protections = []string{
	// Contexts.
	"algorithm_policy", "layers", "rotation_days", "rotate_after", "consistency",
	// Applications.
	"grants.budget", "prefix_grants.budget",
	// Tenant settings. The API requires all but the first, which a settings file for the CLI does not.
	"decrypt_budget", "address_rate", "subject_rate", "context_rate", "approvals", "destroy_wait_days",
}

// harmless lists the parts of protections whose omission weakens nothing, or is invalid anyway.
var harmless = []string{
	"algorithm_policy.enforcement", // the default is enforce
	"layers.data_identity.examples", "layers.regulatory.cross_border_allowed",
	"grants.budget.seconds", "prefix_grants.budget.seconds", "decrypt_budget.seconds",
}

// listKeys names the member that identifies an element, for the lists whose elements hold protections.
var listKeys = map[string]string{"grants": "context", "prefix_grants": "pattern"}

const (
	defaultConsistency = "lease"
	defaultWaitDays    = 7
)

// weakens reports whether a member protects less with the resulting value than with the stored one.
func weakens(rule string, stored, result any) bool {
	within := func(protection string) bool { return strings.HasPrefix(rule+".", protection+".") }
	if !slices.ContainsFunc(protections, within) || slices.Contains(harmless, rule) || isZero(stored) {
		return false
	}

	if members, ok := stored.(Document); ok {
		for name, value := range members {
			if weakens(rule+"."+name, value, object(result)[name]) {
				return true
			}
		}
		return false
	}

	switch rule {
	case "algorithm_policy.minimum_bits": // the classification supplies a default
		return number(result) < number(stored)
	case "rotation_days": // likewise
		return isZero(result) || number(result) > number(stored)
	case "destroy_wait_days":
		return number(stored) > defaultWaitDays
	case "consistency":
		return stored != defaultConsistency
	default:
		return !reflect.DeepEqual(stored, result)
	}
}

// emptyValue returns the value that explicitly removes a stored one.
func emptyValue(rule string, stored any) any {
	if rule == "consistency" {
		return defaultConsistency
	}

	switch stored.(type) {
	case Document:
		return Document{}
	case []any:
		return []any{}
	case json.Number:
		return json.Number("0")
	case bool:
		return false
	default:
		return ""
	}
}

func isZero(v any) bool {
	if list, ok := v.([]any); ok {
		return len(list) == 0
	}
	return v == nil || v == false || v == "" || v == json.Number("0")
}

func number(v any) int64 {
	text, _ := v.(json.Number)
	n, _ := text.Int64()
	return n
}
