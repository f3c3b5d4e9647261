package config

import (
	"crypto/sha256"
	"os"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/appliance/internal/host"
)

// eachFile calls visit with the path in each *_file field of a section or list entry.
func eachFile(part any, visit func(path string)) {
	visitStrings(reflect.ValueOf(part), "", func(key, path string) {
		if strings.HasSuffix(key, "_file") {
			visit(path)
		}
	})
}

// hashFiles records the digests of the files that a node reads only when it opens a provider, issuer or backup target.
func (c *Config) hashFiles() {
	for _, section := range []any{c.SignIn, c.WorkloadIdentity, c.Backup} {
		eachFile(section, func(path string) {
			digest, err := host.Bounded(path, func() ([sha256.Size]byte, error) { return hashFile(path) })
			if err != nil {
				return // UnusableFiles reports it
			}
			if c.digests == nil {
				c.digests = map[string][sha256.Size]byte{}
			}
			c.digests[path] = digest
		})
	}
}

func hashFile(path string) (digest [sha256.Size]byte, err error) {
	const maxBytes = 16 << 20
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxBytes {
		return digest, err // reading would consume a pipe
	}
	data, err := os.ReadFile(path)
	defer clear(data)
	return sha256.Sum256(data), err
}

// Unchanged reports whether a section or list entry of next equals one of the given ones of current, including the
// contents of the files that it names.
func Unchanged[T any](current, next *Config, part T, candidates ...T) bool {
	same := slices.ContainsFunc(candidates, func(other T) bool { return reflect.DeepEqual(other, part) })
	eachFile(part, func(path string) { same = same && current.digests[path] == next.digests[path] })
	return same
}
