package usecase

import (
	"fmt"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// CheckDescription is like entity.CheckNewText. While the cluster still uses protocol version 2, it also enforces
// that version's maximum length in bytes.
func (b *Base) CheckDescription(field, text, stored string, limit int) error {
	if err := entity.CheckNewText(field, text, stored, limit); err != nil {
		return err
	}
	return b.checkVersion2Length(field, text, entity.TextBytesBefore3)
}

// CheckReason validates the reason that a user gives for an operation.
func (b *Base) CheckReason(reason string) error {
	if err := entity.CheckText("reason", reason, entity.ReasonMax); err != nil {
		return err
	}
	return b.checkVersion2Length("reason", reason, entity.ReasonMax)
}

// checkVersion2Length rejects text that is longer than cluster protocol version 2 allows, which is the given number of
// bytes. It accepts any length once version 3 is finalized.
func (b *Base) checkVersion2Length(field, text string, bytes int) error {
	if len(text) <= bytes || b.Since3() {
		return nil
	}
	feature := fmt.Sprintf("a %s longer than %d bytes requires", field, bytes)
	return fault.NeedsVersion("engine.text", feature, 3, "shorten it")
}

// ErrNameIsID rejects a name for which entity.LooksLikeID is true.
var ErrNameIsID = fault.BadField("name", "must not look like an ID")
