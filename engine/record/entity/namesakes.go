package entity

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"cryptoserve/engine/record/stamp"
)

// A namesake is a context or named key that a restore has kept beside another key with the same first name. Unlike a
// deleted key that was set aside, it still decrypts and verifies for the clients of that name.

// NamesakePrefix starts the names of all namesakes of a name.
func NamesakePrefix(name string) string {
	sum := sha256.Sum256([]byte("namesake " + name))
	return fmt.Sprintf("%s%x", AsidePrefix, sum[:4])
}

// NamesakeName returns a key's name as a namesake. It satisfies IsAsideName, and every site computes the same one.
func NamesakeName(first string, born stamp.Stamp, createdAt int64) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %d", born.History, born.Count, createdAt))
	name := fmt.Sprintf("%s%x.%s", NamesakePrefix(first), sum[:4], first)
	return name[:min(len(name), ContextNameMax)]
}

// NamesakeName returns the context's name as a namesake.
func (c *Context) NamesakeName() string {
	return NamesakeName(c.FirstName(), c.Stamps.Born, c.CreatedAt)
}

// IsNamesakeOf reports whether a key with the given first name currently is a namesake.
func IsNamesakeOf(name, first string) bool {
	return strings.HasPrefix(name, AsidePrefix) && strings.HasPrefix(name, NamesakePrefix(first))
}

// SharedName returns the first name of a namesake. It returns false for other names, and if the first name may be cut
// off.
func SharedName(name string) (string, bool) {
	rest, aside := strings.CutPrefix(name, AsidePrefix)
	if !aside || len(name) >= ContextNameMax {
		return "", false
	}
	_, first, _ := strings.Cut(rest, ".")
	return first, IsNamesakeOf(name, first)
}
