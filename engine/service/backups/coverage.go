package backups

import "slices"

// coverage says which places a survey has listed.
type coverage struct {
	// own names the listed targets of this node, and shared those of them that are not directories of its host.
	own, shared []string
	// remote has the listed directories of other nodes.
	remote []remoteDirectory

	// unread describes the places that may have backups but could not be listed.
	unread []string
	// pending means that those include the targets that the node has not opened yet.
	pending bool
	// elsewhere names the schedule's target if it was not among the targets.
	elsewhere string
}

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
	if !l.onHost {
		c.shared = append(c.shared, t.Name)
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
