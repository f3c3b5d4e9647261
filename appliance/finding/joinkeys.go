package finding

import "fmt"

// CheckJoinKeys returns a finding if trusted join keys with the given labels remain in the HSM.
func CheckJoinKeys(labels []string) []Finding {
	if len(labels) == 0 {
		return nil
	}

	return []Finding{{
		Code: "hsm-weak-keys",
		Detail: fmt.Sprintf("The HSM still trusts the join key of an unfinished key transfer: %q. Anyone with its "+
			"private key and the HSM PIN can extract the master keys.", labels),
		NextStep: "If this lasts more than a few minutes, delete each listed public key with the vendor utility.",
	}}
}

// CheckJoinKeySearch returns a finding if the node cannot search its HSM for join keys.
func CheckJoinKeySearch(fails bool) []Finding {
	if !fails {
		return nil
	}

	return []Finding{{
		Code:     "hsm-weak-keys",
		Detail:   "The search for leftover join keys keeps failing, so the HSM may still trust one.",
		NextStep: "Fix the HSM error that the node logged as \"failed to delete leftover join keys\".",
	}}
}
