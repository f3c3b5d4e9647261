package backups

import (
	"slices"

	"cryptoserve/engine/backupfile"
)

// coverage says which places a survey has listed.
type coverage struct {
	// own names the listed targets of this node, and shared those of them that are not directories. mounted names the
	// directories on a separate file system, which other nodes may or may not share.
	own, shared, mounted []string
	// remote has the listed directories of other nodes.
	remote []remoteDirectory

	// unread describes the places that may have backups but could not be listed.
	unread []string
	// pending means that those include the targets that the node has not opened yet.
	pending bool
	// elsewhere names the schedule's target if it was not among the targets.
	elsewhere string
}

// unreachableDirectory is the entry of coverage.unread for a node that does not list its directory.
const unreachableDirectory = "the directory of an unreachable node"

type remoteDirectory struct{ node, name string }

// add records a target that has been listed.
func (c *coverage) add(t *BackupTarget, l listing, mountedTargets []string) {
	if t.Node != "" {
		mayBeUnmounted := len(l.items) == 0 && slices.Contains(mountedTargets, t.Name) // only its node can tell
		if !mayBeUnmounted {
			c.remote = append(c.remote, remoteDirectory{t.Node, t.Name})
		}
		return
	}

	c.own = append(c.own, t.Name)
	switch _, isDirectory := forReading(t.Storage).(*backupfile.Directory); {
	case !isDirectory:
		c.shared = append(c.shared, t.Name)
	case !l.onHost:
		c.mounted = append(c.mounted, t.Name)
	}
}

// includes reports whether another node's target has been listed.
func (c *coverage) includes(node, name string) bool {
	return slices.Contains(c.shared, name) || slices.Contains(c.remote, remoteDirectory{node, name})
}

// gaps describes the places that this node has not listed.
func (c *coverage) gaps() []string {
	if c.elsewhere == "" {
		return c.unread
	}
	return slices.Concat(c.unread, []string{"target " + c.elsewhere + ", which is not configured on this node"})
}
