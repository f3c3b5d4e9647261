package entity

import (
	"fmt"
	"time"
	"unicode/utf8"

	"cryptoserve/engine/record/stamp"
)

// AuditHold is a legal hold. It preserves all audit records of all nodes in the interval [From, To) beyond the
// retention period. It is immutable, and its name is unique within the tenant that placed it.
type AuditHold struct {
	ID     string `cbor:"1,keyasint"`
	Tenant string `cbor:"2,keyasint"`
	Name   string `cbor:"3,keyasint"`
	Reason string `cbor:"4,keyasint"`
	From   int64  `cbor:"5,keyasint"`           // Unix milliseconds
	To     int64  `cbor:"6,keyasint,omitempty"` // 0 is open-ended and includes future records
	By     string `cbor:"7,keyasint"`           // ID of the user who placed it
	At     int64  `cbor:"8,keyasint"`

	Stamps stamp.Set `cbor:"63,keyasint,omitzero" since:"5"`
}

// AuditHoldsMax is the per-tenant limit on legal holds.
const AuditHoldsMax = 100

// Validate returns an error for the first invalid field.
func (h *AuditHold) Validate() error {
	switch {
	case h.ID == "" || h.Tenant == "" || h.By == "" || h.At <= 0:
		return fmt.Errorf("legal hold %q requires an ID, tenant, author and timestamp", h.Name)
	case !policyName.MatchString(h.Name): // same syntax as policy names
		return fmt.Errorf("legal hold name %q must start with a lowercase letter and contain at most 64 lowercase "+
			"letters, digits and hyphens", h.Name)
	case h.Reason == "" || utf8.RuneCountInString(h.Reason) > ReasonMax:
		return fmt.Errorf("legal hold %s requires a reason of at most %d characters", h.Name, ReasonMax)
	case h.From < 0 || h.To < 0 || h.To != 0 && h.To <= h.From:
		return fmt.Errorf("legal hold %s must start in 1970 or later and end after it starts", h.Name)
	}
	return nil
}

// Covers reports whether the hold overlaps the closed interval [from, to].
func (h *AuditHold) Covers(from, to time.Time) bool {
	return !to.Before(time.UnixMilli(h.From)) && (h.To == 0 || from.Before(time.UnixMilli(h.To)))
}
