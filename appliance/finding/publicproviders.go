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
		NextStep: "First have an administrator run 'cryptoserve status' and disable the listed users who do not belong. " +
			"Then restrict the provider to your organization, or remove default_roles, which also clears that list.",
	}}
}

// CheckUnmanagedUsers reports users who log in with personal Google accounts. It names none, because every tenant sees it.
func CheckUnmanagedUsers(exist bool) []Finding {
	if !exist {
		return nil
	}

	return []Finding{{
		Code: "user-unmanaged",
		Detail: "A user logs in with a Google account that your organization does not manage, and would keep access " +
			"after leaving.",
		NextStep: "Have an administrator of each tenant run 'cryptoserve status' and disable the listed users. Those who " +
			"belong can log in with their Google Workspace accounts instead.",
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
