package entity

import (
	"slices"

	"cryptoserve/engine/crypto/algs"
)

// AlgorithmViolation completes the sentence "the algorithm ..." if an algorithm violates the context's algorithm
// policy, whatever its enforcement. Otherwise, it returns "".
func (c *Context) AlgorithmViolation(row algs.Row) string {
	switch {
	case row.SecurityBits < c.MinimumBits:
		return "is weaker than the context's policy requires"
	case c.QuantumSafe && !row.QuantumSafe:
		return "is not quantum-safe, which the context's policy requires"
	case len(c.Ciphers) != 0 && !slices.Contains(c.Ciphers, row.Cipher()):
		return "uses a cipher that the context's policy does not allow"
	case len(c.Modes) != 0 && !slices.Contains(c.Modes, row.Mode()):
		return "uses a mode that the context's policy does not allow"
	case row.Name != c.Algorithm && !c.lists(row):
		return "is not listed in the context's policy"
	default:
		return ""
	}
}

// lists reports whether an algorithm is in the list of allowed algorithms. If that list is empty, the result is true
// only if the context restricts algorithms by cipher or mode instead. An algorithm that a later release added must then
// be as strong as the context's own, so that an upgrade weakens no policy.
func (c *Context) lists(row algs.Row) bool {
	switch {
	case len(c.Allowed) != 0:
		return slices.Contains(c.Allowed, row.Name)
	case len(c.Ciphers)+len(c.Modes) == 0:
		return false
	case row.Since == 0:
		return true
	}
	own, _ := algs.Lookup(c.Algorithm)
	return row.SecurityBits >= own.SecurityBits
}

// AllowsOwnAlgorithm reports whether the context's algorithm policy lets it encrypt with its own algorithm.
func (c *Context) AllowsOwnAlgorithm() bool {
	row, ok := algs.Lookup(c.Algorithm)
	return ok && (c.Enforcement != EnforceAll || c.AlgorithmViolation(row) == "")
}

// AlgorithmBeyond returns an algorithm that the context names and that the cluster's protocol version lacks. Apply
// rules need it to replay old log entries.
func (c *Context) AlgorithmBeyond(cluster *Cluster) (algs.Row, bool) {
	for _, name := range append([]algs.Name{c.Algorithm}, c.Allowed...) {
		if row, _ := algs.Lookup(name); row.Since > cluster.ProtocolVersion() {
			return row, true
		}
	}
	return algs.Row{}, false
}

// SetAlgorithmPolicy copies the algorithm policy of another context.
func (c *Context) SetAlgorithmPolicy(o *Context) {
	c.Enforcement, c.MinimumBits, c.QuantumSafe = o.Enforcement, o.MinimumBits, o.QuantumSafe
	c.Allowed, c.Ciphers, c.Modes = o.Allowed, o.Ciphers, o.Modes
}

// NarrowAlgorithmPolicy restricts the context's algorithm policy to what that of another context also allows.
func (c *Context) NarrowAlgorithmPolicy(o *Context) {
	if c.Enforcement == EnforceNone || o.Enforcement == EnforceAll {
		c.Enforcement = o.Enforcement
	}
	c.MinimumBits, c.QuantumSafe = max(c.MinimumBits, o.MinimumBits), c.QuantumSafe || o.QuantumSafe
	var both []algs.Name
	narrower := false
	for _, row := range algs.Rows() {
		switch {
		case row.Class != algs.ClassAEAD || row.ReadOnly || row.Name == c.Algorithm || c.AlgorithmViolation(row) != "":
		case o.AlgorithmViolation(row) == "":
			both = append(both, row.Name)
		default:
			narrower = true
		}
	}
	if narrower {
		c.Allowed, c.Ciphers, c.Modes = both, nil, nil
	}
}
