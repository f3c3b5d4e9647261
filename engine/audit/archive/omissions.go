package archive

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/engine/audit/checkpoint"
)

// This file looks for traces of what the archive's listing and the trust policy do not show.

// versioned is a Store in which a delete marker can hide a file.
type versioned interface {
	Hidden(ctx context.Context) ([]string, error)
}

// listHidden returns the files behind delete markers. If the store cannot list them, it adds a note.
func (v *verifier) listHidden(ctx context.Context) []string {
	s, ok := v.store.(versioned)
	if !ok {
		return nil
	}
	names, err := s.Hidden(ctx)
	if err != nil {
		v.Notes = append(v.Notes, fmt.Sprintf("could not look for files hidden by delete markers, which requires "+
			"s3:ListBucketVersions: %v", err))
	}
	return names
}

// reportHidden reports the files behind delete markers, log by log. They are only noted unless they continue a log
// within the period, because lifecycle rules hide expired files too, and other gaps are reported by themselves.
func (v *verifier) reportHidden(names []string) {
	byDir := map[string][]string{}
	for _, name := range names {
		dir, _, _ := strings.Cut(name, "/")
		byDir[dir] = append(byDir[dir], name)
	}
	for _, dir := range slices.Sorted(maps.Keys(byDir)) {
		files := byDir[dir]
		text := fmt.Sprintf("delete markers hide %d of the archive's files, from %q to %q", len(files), files[0],
			files[len(files)-1])
		if slices.ContainsFunc(files, v.continuesLog) {
			v.addUnproven("%s; remove the markers to restore them", text)
		} else {
			v.Notes = append(v.Notes, text)
		}
	}
}

// continuesLog reports whether a file is a part that follows its node's verified records and may belong to the period.
func (v *verifier) continuesLog(name string) bool {
	dir, _, _ := strings.Cut(name, "/")
	id, ok := parseLogDir(dir + "/")
	first, err := strconv.ParseUint(strings.TrimSuffix(path.Base(name), partSuffix), 10, 62)
	if !ok || err != nil || id.partName(first) != name {
		return false
	}
	if hasPeriod := !v.From.IsZero() || !v.To.IsZero(); hasPeriod && v.known[id.node] && !v.members[id.node] {
		return false
	}
	return !slices.ContainsFunc(v.Logs, func(l Log) bool {
		if l.Node != id.node {
			return false
		}
		startsLater := !v.From.IsZero() && first < l.First
		return startsLater || l.First <= first && first <= l.Last || !v.To.IsZero() && !l.LastTime.Before(v.To)
	})
}

// noteKnown notes the nodes that a trusted policy lists for any time.
func (v *verifier) noteKnown(p *checkpoint.Policy) {
	for _, node := range p.Members("", time.Unix(0, 0), time.Time{}) {
		v.known[node] = true
	}
}

// noteNamed notes nodes that the archive names as members during the period.
func (v *verifier) noteNamed(nodes []string) {
	for _, node := range nodes {
		v.named[node] = true
	}
}

// reportUnknownMembers reports the members that the archive names but the trust policy lacks.
func (v *verifier) reportUnknownMembers() {
	for _, node := range slices.Sorted(maps.Keys(v.named)) {
		if v.known[node] {
			continue
		}
		text := "the archive names this member, but the trust policy lacks it"
		if !slices.ContainsFunc(v.Logs, func(l Log) bool { return l.Node == node }) {
			text += ", and the archive has no records of this member"
		}
		v.addUnproven("%s: %s; pass a newer --policy", node, text)
	}
}
