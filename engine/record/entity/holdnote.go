package entity

import (
	"slices"
	"strings"
)

// HoldNote refines the advice about a held backup. The zero value adds nothing to its HoldReason.
//
// A note is stored as the last element of HeldBackup.Includes, so that it needs no protocol version. Release 1.4.0
// takes it for the ID of an absent backup and keeps the hold, whereas it would withdraw one with an unknown reason.
type HoldNote string

const (
	// NoteChoice on HoldPartial means that all keys are back, and only a KeyChoice is open.
	NoteChoice HoldNote = "key-choice"
	// NoteSuccessor on HoldUnseen means that the backup is from a site that has replaced this cluster.
	NoteSuccessor HoldNote = "successor"
	// NoteSibling on HoldUnseen means that the backup may be from a site that was promoted or forced as often as this
	// cluster. Only the operator knows which of them serves the clients.
	NoteSibling HoldNote = "sibling"

	notePrefix = "note:" // no backup ID has it
)

// Note returns the note of a hold.
func (h HeldBackup) Note() HoldNote {
	for _, id := range h.Includes {
		if note, found := strings.CutPrefix(id, notePrefix); found {
			return HoldNote(note)
		}
	}
	return ""
}

// WithNote returns a copy of the hold with another note.
func (h HeldBackup) WithNote(note HoldNote) HeldBackup {
	h.Includes = h.Ancestors()
	if note != "" {
		h.Includes = append(h.Includes, notePrefix+string(note))
	}
	return h
}

// Ancestors returns a copy of Includes without the note.
func (h HeldBackup) Ancestors() []string {
	isNote := func(id string) bool { return strings.HasPrefix(id, notePrefix) }
	return slices.DeleteFunc(slices.Clone(h.Includes), isNote)
}
