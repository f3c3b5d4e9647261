package wire

import (
	"cmp"
	"regexp"
	"strings"
)

// StoreNames lists the client's stores for display, and marks those with limited access.
func (c KMIPClient) StoreNames() string {
	var names []string
	for _, s := range c.Stores {
		names = append(names, s.Name+s.Limitation())
	}
	return strings.Join(names, ", ")
}

// Limitation returns the suffix that marks limited access after the store's name, or "".
func (s KMIPStoreAccess) Limitation() string {
	switch {
	case !s.Write:
		return " (read-only)"
	case !s.Read:
		return " (write-only)"
	default:
		return ""
	}
}

var unsafeInFileName = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

// KMIPFileName returns the file name, without an extension, for the key and certificates of the named client.
func KMIPFileName(client string) string {
	const longest = 64
	name := strings.Trim(unsafeInFileName.ReplaceAllString(client, "-"), "-.")
	return cmp.Or(name[:min(len(name), longest)], "kmip-client")
}
