package auditquery

import (
	"slices"

	"cryptoserve/engine/access/rbac"
)

// categories maps the values of SearchRequest.Category to the actions that they select in every protocol.
var categories = map[string][]string{
	"use": withVariants(append(rbac.KeyActions(),
		rbac.ReadSecret, rbac.WriteSecret, rbac.KMIPGet, rbac.KMIPEncrypt, rbac.KMIPDecrypt)...),
	// Decapsulation and key agreement return the secret with which the caller decrypts.
	"decrypt": withVariants(rbac.Decrypt, rbac.KeyDecrypt, rbac.Decapsulate, rbac.Agree, rbac.KMIPDecrypt),
	"encrypt": withVariants(rbac.Encrypt, rbac.KeyEncrypt, rbac.Encapsulate, rbac.KMIPEncrypt),
	"sign":    withVariants(rbac.Sign, rbac.MAC),
	"reveal":  withVariants(rbac.ReadSecret, rbac.KMIPGet),
	"login":   rbac.SignInNames(),
}

func withVariants(actions ...rbac.Action) (names []string) {
	for _, a := range actions {
		always, _ := a.Variants()
		names = append(append(names, string(a)), always...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
