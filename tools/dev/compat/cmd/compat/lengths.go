package main

import (
	"regexp"
	"slices"
)

// undeclaredLimits lists the request strings that had no maxLength up to release 1.4.0, by the one that they have now.
// No release accepted a longer value.
var undeclaredLimits = map[string][]string{
	"64": {
		"act", "consistency", "created_at", "derivation", "detail", "enforcement", "expires_at", "from", "name",
		"operations", "operator_audit_scope", "padding", "policy", "protection", "purpose", "state", "to", "type",
	},
	"128":   {"context", "contexts", "key", "key_id", "name"},
	"512":   {"use_backup_keys"},
	"8192":  {"remove_labels"},
	"65536": {"jwks", "jws"},
}

// maxLengthSet matches the name and the limit in a finding of oasdiff, which has no separate fields for them.
var maxLengthSet = regexp.MustCompile("(\\w+)(?:/items)?`(?:, the| request property's) maxLength was set to `(\\d+)`")

// declaresReleasedLimit reports whether a finding of oasdiff concerns one of undeclaredLimits.
func declaresReleasedLimit(finding string) bool {
	m := maxLengthSet.FindStringSubmatch(finding)
	return m != nil && slices.Contains(undeclaredLimits[m[2]], m[1])
}
