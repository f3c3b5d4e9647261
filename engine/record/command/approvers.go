package command

import "cryptoserve/engine/record/entity"

// ChangeApprovers applies a change of the recorded approvers if dual control is satisfied, and otherwise stores the
// user's consent to it. By is empty only in initial setup.
type ChangeApprovers struct {
	Change entity.ApproverChange `cbor:"1,keyasint"`
	By     string                `cbor:"2,keyasint,omitempty"`
	At     int64                 `cbor:"3,keyasint"`
}

// Author implements Authored.
func (c ChangeApprovers) Author() string { return c.By }

// SetConsent stores an approver's consent to a join or a settings request. With Reject, it instead drops every consent
// to a request of any kind. With Use, it drops them only if they and By satisfy dual control.
type SetConsent struct {
	Request string `cbor:"1,keyasint"`
	By      string `cbor:"2,keyasint"`
	At      int64  `cbor:"3,keyasint"`
	Reject  bool   `cbor:"4,keyasint,omitempty"`
	Use     bool   `cbor:"5,keyasint,omitempty"`
}

// Author implements Authored.
func (c SetConsent) Author() string { return c.By }
