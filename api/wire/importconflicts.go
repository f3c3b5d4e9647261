package wire

// Values of ImportConflict.Reason.
const (
	ImportNeedsUpdate = "needs-update" // the request lacks Update
	ImportNoSource    = "no-source"    // the copy has no recorded source, and the request lacks Adopt
	ImportOtherSource = "other-source" // the copy comes from another server, mount or name
	ImportChangedHere = "changed-here" // something other than an import has written or deleted it
)
