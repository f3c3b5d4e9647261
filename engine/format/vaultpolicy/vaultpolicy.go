// Package vaultpolicy recognizes the paths of Vault's ACL policies where a grant is expected, and describes the grant
// to use instead. It never changes what a grant means.
package vaultpolicy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// kvRoutes are the segments that KV version 2 puts between the mount and the path of a secret.
var kvRoutes = []string{"data", "metadata", "detailed-metadata", "subkeys", "delete", "undelete", "destroy"}

// SecretWarning returns a warning if a secret grant uses Vault's policy syntax, or "". unversioned is set for a KV
// version 1 store, whose policy paths have no route segment.
func SecretWarning(store, path string, unversioned bool) string {
	var literal, fixes []string
	right := path
	if route, rest, ok := strings.Cut(path, "/"); ok && !unversioned && slices.Contains(kvRoutes, route) {
		literal, right = append(literal, route+"/"), rest
		fixes = append(fixes, "omit "+route+"/")
	}
	if strings.Contains("/"+strings.TrimSuffix(path, "*")+"/", "/+/") {
		literal, fixes = append(literal, "+"), append(fixes, "add a grant for each name that + stands for")
	}
	if strings.Contains(path, "{{") {
		literal, fixes = append(literal, "{{...}}"), append(fixes, "replace the template with this application's value")
	}
	if len(literal) == 0 {
		return ""
	}
	if len(literal) == 1 && right != path {
		fixes = []string{fmt.Sprintf("grant %q instead", store+"/"+right)}
	}
	return fmt.Sprintf("grant %q looks like a Vault policy path, but a grant matches %s literally; %s",
		store+"/"+path, strings.Join(literal, " and "), strings.Join(fixes, " and "))
}

// transitPath matches MOUNT/OPERATION/KEY. Only its name or the operation tells a transit mount from a secret store.
var transitPath = regexp.MustCompile(`^/?(?:[^/]*transit[^/]*/(?:datakey/)?[^/]+|.+/(?:en|de)crypt)(?:/([^/]+)|$)`)

// TransitAdvice returns a semicolon and the right form if name is a policy path of the transit engine, or "". Append it
// to the error that rejects the grant.
func TransitAdvice(name string) string {
	m := transitPath.FindStringSubmatch(name)
	if m == nil {
		return ""
	}
	key := m[1]
	if key == "" || key == "+" || strings.Contains(key, "{{") {
		key = "KEY"
	}
	return fmt.Sprintf("; instead of a Vault policy path, grant the transit key as %q with encrypt or decrypt, or a "+
		"prefix of its name and * with manage", key)
}
