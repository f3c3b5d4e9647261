package finding

import "strings"

// CheckOpenProviders reports the login providers whose default roles any public account would get. Their names are
// public, because the login page lists them.
func CheckOpenProviders(names []string) []Finding {
	if len(names) == 0 {
		return nil
	}

	return []Finding{{
		Code: "provider-admits-anyone",
		Detail: "Accounts outside your organization would get the default roles of " + strings.Join(names, ", ") +
			", so those roles admit no new user. Existing users can still log in.",
		NextStep: "Restrict the provider to your organization, or remove default_roles. Have an administrator run " +
			"'cryptoserve status' and disable the listed users who do not belong.",
	}}
}

// CheckOpenBindings reports workload bindings that any account at a public issuer can use. It names none, because every
// tenant sees it.
func CheckOpenBindings(exist bool) []Finding {
	if !exist {
		return nil
	}

	return []Finding{{
		Code:   "binding-admits-anyone",
		Detail: "A workload binding accepts the tokens of any account at a public issuer.",
		NextStep: "Have an administrator of each tenant run 'cryptoserve status', and replace the listed bindings with " +
			"ones that name your organization.",
	}}
}
