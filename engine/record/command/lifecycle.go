package command

import "cryptoserve/engine/record/keys"

// SetVersionState moves a key version to another state as keys.State.MayBecome allows; only the version that its context or key
// names as the active one becomes active. Destruction has commands of its own.
type SetVersionState struct {
	Tenant string     `cbor:"1,keyasint"`
	Key    string     `cbor:"2,keyasint"`
	State  keys.State `cbor:"3,keyasint"`
	At     int64      `cbor:"4,keyasint"`
	Reason string     `cbor:"5,keyasint,omitempty"`
}

// ScheduleDestruction has a key version destroyed when Wait milliseconds have gone by since At, or since the last approval
// where it needs some (directory.ActionDestroyKey). Its state must allow that. Cancel takes it back.
type ScheduleDestruction struct {
	Tenant string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
	Wait   int64  `cbor:"4,keyasint,omitempty"`
	Cancel bool   `cbor:"5,keyasint,omitempty"`
	Reason string `cbor:"6,keyasint,omitempty"`
}

// DestroyVersion removes all key material of a version, its salt included, and marks it as destroyed. Before its DestroyAt,
// or without one, it is refused as a conflict. At is when that was checked.
type DestroyVersion struct {
	Tenant string `cbor:"1,keyasint"`
	Key    string `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
}

// SetMinimumVersion closes the versions of a context's key below Minimum, or those of a key object when Object is not empty.
// It is at most the number of the active version.
type SetMinimumVersion struct {
	Tenant  string `cbor:"1,keyasint"`
	Context string `cbor:"2,keyasint"`
	Object  string `cbor:"3,keyasint,omitempty"`
	Minimum uint32 `cbor:"4,keyasint"`
}

// MergeUsage adds what a node saw of the use of key versions. Versions that are gone are skipped.
type MergeUsage struct {
	Usage []keys.Usage `cbor:"1,keyasint"`
}

// SetKeyRotation sets at which age a key object is rotated automatically.
type SetKeyRotation struct {
	Tenant string `cbor:"1,keyasint"`
	Name   string `cbor:"2,keyasint"`
	Days   uint16 `cbor:"3,keyasint"`
}

// CancelLegacyDestruction cancels the destruction that DestroyLegacy scheduled.
type CancelLegacyDestruction struct {
	Tenant string `cbor:"1,keyasint"`
	Master uint32 `cbor:"2,keyasint"`
}

// ShredLegacy destroys an imported master key with its key versions. It is rejected unless the key is due at At.
type ShredLegacy struct {
	Tenant string `cbor:"1,keyasint"`
	Master uint32 `cbor:"2,keyasint"`
	At     int64  `cbor:"3,keyasint"`
}

// PostponeDeletions delays by By milliseconds every scheduled destruction and tenant deletion that is due no later than
// Until. It preserves the remaining waiting periods when an operator accepts a clock that moved forward.
type PostponeDeletions struct {
	Until int64 `cbor:"1,keyasint"`
	By    int64 `cbor:"2,keyasint"`
}
