package entity

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
)

// AsidePrefix starts every name that AsideName returns.
const AsidePrefix = "_aside."

var asideName = regexp.MustCompile(`^_aside\.[0-9a-f]{16}\.`)

// IsAsideName reports whether a name has the form that AsideName returns. No transit key can be created with one.
func IsAsideName(name string) bool { return asideName.MatchString(name) }

// FirstName returns the name with which the context was created.
func (c *Context) FirstName() string { return cmp.Or(c.FormerName, c.Name) }

// AsideName returns the name that the context has while another transit key has its first name. Every site computes the
// same one. The first name comes last, so that the prefix grants for other keys do not cover the result.
func (c *Context) AsideName() string {
	born := c.Stamps.Born
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d %d", c.FirstName(), born.History, born.Count, c.CreatedAt))
	name := fmt.Sprintf("%s%x.%s", AsidePrefix, sum[:8], c.FirstName())
	return name[:min(len(name), ContextNameMax)]
}

// KnownAs reports whether the header of one of the context's ciphertexts may have the given context name.
func (c *Context) KnownAs(name string) bool {
	return name == c.Name || name == c.FirstName() || IsAsideName(name) && (name == c.AsideName() || name == c.NamesakeName())
}

// InheritSettings copies the settings that only administrators control from the deleted transit key that had the name.
func (c *Context) InheritSettings(old *Context) {
	c.SetAlgorithmPolicy(old)
	c.Description, c.Layers, c.RotateAfter = old.Description, old.Layers, old.RotateAfter
	c.Status, c.SelfService, c.Consistency, c.ClientKeySeconds = old.Status, old.SelfService, old.Consistency, old.ClientKeySeconds
}
