package usecase

import (
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// CheckReason validates the reason that a user gives for an operation.
func CheckReason(reason string) error {
	return entity.CheckText("reason", reason, entity.ReasonMax)
}

// ErrNameIsID rejects a name for which entity.LooksLikeID is true.
var ErrNameIsID = fault.BadField("name", "must not look like an ID")
