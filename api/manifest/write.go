package manifest

import "cryptoserve/engine/sys/yamlfile"

// YAML returns the manifest in a fixed layout, so that equal manifests have equal text.
func (m *Manifest) YAML() []byte { return []byte(yamlfile.Format(m)) }

// Diff describes the change: a title with the status, a "-" line for each old value, a "+" line for each new value, and
// the notes.
func (c *Change) Diff() []string {
	title := c.Title()
	switch {
	case c.Status == Pending:
		title += " (pending approval " + c.Approval + ")"
	case c.Status != Planned:
		title += " (" + c.Status + ")"
	case c.Confirm:
		title += " (needs confirmation)"
	}
	lines := []string{title}
	for _, f := range c.Fields {
		if f.From != nil {
			lines = append(lines, "  - "+f.Field+": "+yamlfile.FormatLine(f.From))
		}
		if f.To != nil {
			lines = append(lines, "  + "+f.Field+": "+yamlfile.FormatLine(f.To))
		}
	}
	for _, note := range c.Notes {
		lines = append(lines, "  note: "+note)
	}
	return lines
}
