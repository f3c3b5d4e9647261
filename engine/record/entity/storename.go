package entity

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A store's name may have several segments, such as team/kv. STORE/PATH is still unambiguous, because the names of a
// tenant's stores never overlap. Grants and commands keep the store and the path apart, so their meaning does not change
// when stores are deleted, created or restored.

const maxStoreName = 64

var secretStoreName = regexp.MustCompile(`^\w[\w.-]*(/\w[\w.-]*)*$`)

// reservedStoreNames are the first path segments that clients of the Vault-compatible API use for other purposes.
var reservedStoreNames = []string{"sys", "auth", "identity", "cubbyhole", "transit"}

// CheckSecretStoreName returns an error that completes the sentence "the name ..." if a store cannot have the name.
func CheckSecretStoreName(name string) error {
	switch first, _, _ := strings.Cut(name, "/"); {
	case len(name) > maxStoreName || !secretStoreName.MatchString(name):
		return errors.New("must be 1 to 64 letters, digits, '_', '.' or '-', with single slashes between segments, and " +
			"no segment may start with '.' or '-'")
	case slices.Contains(reservedStoreNames, strings.ToLower(first)):
		return fmt.Errorf("must not be, or be under, one of the reserved names %s", strings.Join(reservedStoreNames, ", "))
	}
	return nil
}

// MountsOverlap reports whether two mount paths are equal, or one is under the other.
func MountsOverlap(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// SplitSecretName splits STORE or STORE/PATH, given a function that looks up a store. If no store matches, it splits
// the name at the first slash.
func SplitSecretName(name string, find func(store string) *SecretStore) (store, path string) {
	for end := 1; end <= min(len(name), maxStoreName); end++ {
		if (end == len(name) || name[end] == '/') && find(name[:end]) != nil {
			return name[:end], strings.TrimPrefix(name[end:], "/")
		}
	}
	store, path, _ = strings.Cut(name, "/")
	return store, path
}

// NeedsVersion5 reports whether the store can exist only from cluster protocol version 5. Apply rules need it to replay
// old log entries.
func (s *SecretStore) NeedsVersion5() bool { return s.Unversioned || strings.Contains(s.Name, "/") }
