package usecase

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// Migration says where an imported secret or transit key comes from, and whether an existing copy may follow it. The
// zero value is an import without a source, which only adds versions.
type Migration struct {
	Source entity.ImportSource
	Update bool
	// Adopt lets Update change a copy that has no recorded source, and records Source.
	Adopt bool
}

// Causes of the conflicts that keep a copy from following its source.
const (
	CauseNeedsUpdate fault.Cause = "needs-update"
	CauseNoSource    fault.Cause = "no-source"
	CauseOtherSource fault.Cause = "other-source"
	CauseChangedHere fault.Cause = "changed-here"
)

const opImport = "engine.import"

// HasSource reports whether the import names its source.
func (m Migration) HasSource() bool { return m.Source.Mount != "" }

// Check returns an error if a field is invalid.
func (m Migration) Check() error {
	rule := fmt.Sprintf("must be at most %d characters, without control characters", entity.MaxImportSource)
	needsSource := m.Update || m.Source.Name != ""

	switch {
	case !validSourceText(m.Source.Mount):
		return fault.BadField("source", rule)
	case !validSourceText(m.Source.Name):
		return fault.BadField("source_name", rule)
	case needsSource && !m.HasSource():
		return fault.BadField("source", "is required with update or source_name")
	case m.Adopt && !m.Update:
		return fault.BadField("adopt", "requires update")
	}
	return nil
}

func validSourceText(s string) bool {
	fits := utf8.RuneCountInString(s) <= entity.MaxImportSource
	return fits && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// MayUpdate returns a conflict unless the import may update a copy that has the given recorded source. The error's
// message starts with the description of the difference.
func (m Migration) MayUpdate(recorded entity.ImportSource, changedHere bool, difference string) error {
	conflict := func(cause fault.Cause, explanation string) error {
		return fault.Wrap(fault.Conflict, opImport, difference+explanation, cause)
	}

	switch {
	case changedHere:
		return conflict(CauseChangedHere, "; an update leaves alone what may have been changed here")
	case recorded.Mount != "" && recorded != m.Source:
		return conflict(CauseOtherSource, fmt.Sprintf("; the copy follows only %s at %s", recorded.Name, recorded.Mount))
	case !m.Update:
		return conflict(CauseNeedsUpdate, "")
	case recorded.Mount == "" && !m.Adopt:
		return conflict(CauseNoSource, "; the copy has no recorded source")
	}
	return nil
}

// MayAdd returns a conflict if an update would add versions to the copy of another source. Other imports add them once
// they have identified the secret or key, so that a migration can resume after the server's address has changed.
func (m Migration) MayAdd(recorded entity.ImportSource) error {
	if !m.Update || recorded.Mount == "" {
		return nil
	}
	return m.MayUpdate(recorded, false, "the source has versions that are missing here")
}
