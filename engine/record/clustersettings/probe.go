package clustersettings

import (
	"slices"
	"strings"
	"time"
)

// ProbeTimeout limits the probes of one node, which run concurrently.
const ProbeTimeout = 4 * time.Second

// Keys that name a server, or select one.
const (
	KeyArchive = "audit.archive"
	KeyTargets = "backup.targets"
)

// ProbeResult is the outcome of a Probe.
type ProbeResult string

// The outcomes of a Probe.
const (
	Passed     ProbeResult = "passed"
	Failed     ProbeResult = "failed"
	NotChecked ProbeResult = "not-checked"
)

// Probe is a node's attempt to use the server that a setting names. It contains no secret.
type Probe struct {
	Part   string // such as audit.sinks[siem]
	Result ProbeResult
	Detail string // the cause, unless it passed
}

// PartsToProbe returns the parts that next adds or changes and that make a node contact a server: the entries of
// lists, and the audit archive.
func (v Values) PartsToProbe(next Values) (parts []string) {
	for _, k := range Keys {
		_, before := elements(k.Name, v[k.Name])
		names, after := elements(k.Name, next[k.Name])
		for _, part := range names {
			if k.List && !equal(before[part], after[part]) {
				parts = append(parts, part)
			}
		}
	}
	if name, _ := next[KeyArchive].(string); name != "" && !equal(v[KeyArchive], name) {
		parts = append(parts, KeyArchive)
	}
	return parts
}

// MovesSecret reports whether a part of next would use a secret of v at another server or bucket.
func (v Values) MovesSecret(next Values, part string) (moves bool) {
	if part == KeyArchive {
		part = Part(KeyTargets, next.Brief(KeyArchive))
	}
	stored, places := v.leaves(), slices.Concat(destinations, []string{"bucket", "prefix", "path_style"})
	next.walk(func(f field) {
		old, known := stored[f.id]
		if known && contents[f.path].Secret && strings.HasPrefix(f.id, part+".") && equal(f.value(), old.value()) {
			differs := func(name string) bool { return !equal(f.parent[name], old.parent[name]) }
			moves = moves || slices.ContainsFunc(places, differs)
		}
	})
	return moves
}
