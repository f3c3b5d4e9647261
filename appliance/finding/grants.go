package finding

// CheckUnreviewedGrants reports grants that cover named keys although a developer may have added them. It names none,
// because unauthenticated callers see it.
func CheckUnreviewedGrants(exist bool) []Finding {
	if !exist {
		return nil
	}

	return []Finding{{
		Code:   "grant-covers-named-keys",
		Detail: "A self-service grant covers the named keys in its context, and no administrator has confirmed it.",
		NextStep: "Have an administrator of each tenant run 'cryptoserve status', then repeat each listed grant with " +
			"'cryptoserve app grant APPLICATION CONTEXT' or revoke it.",
	}}
}
