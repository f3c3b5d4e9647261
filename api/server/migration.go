package server

import (
	"cmp"
	"errors"

	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// importSource returns the source of an import request for the item with the given name here.
func importSource(mount, nameThere, nameHere string) entity.ImportSource {
	if mount != "" {
		nameThere = cmp.Or(nameThere, nameHere)
	}
	return entity.ImportSource{Mount: mount, Name: nameThere}
}

var importReasons = map[fault.Cause]string{
	usecase.CauseNeedsUpdate: wire.ImportNeedsUpdate,
	usecase.CauseNoSource:    wire.ImportNoSource,
	usecase.CauseOtherSource: wire.ImportOtherSource,
	usecase.CauseChangedHere: wire.ImportChangedHere,
}

// wireImportConflict returns nil unless err says why a copy does not follow its source.
func wireImportConflict(err error) *wire.ImportConflict {
	conflict, isFault := errors.AsType[*fault.Error](err)
	reason, known := importReasons[fault.CauseOf(err)]
	if !isFault || !known {
		return nil
	}
	return &wire.ImportConflict{Reason: reason, Detail: conflict.Detail}
}
