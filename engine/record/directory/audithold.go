package directory

import (
	"fmt"
	"time"
	"unicode/utf8"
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
}

// AuditHoldsMax is the per-tenant limit on legal holds.
const AuditHoldsMax = 100

// Validate returns an error for the first invalid field.
func (h *AuditHold) Validate() error {
	switch {
	case h.ID == "" || h.Tenant == "" || h.By == "" || h.At <= 0:
		return fmt.Errorf("the hold %q has no id, tenant, author or time", h.Name)
	case !policyName.MatchString(h.Name): // same syntax as policy names
		return fmt.Errorf("the name %q of a hold is not a lower-case letter followed by letters, digits and hyphens, 64 at most", h.Name)
	case h.Reason == "" || utf8.RuneCountInString(h.Reason) > ReasonMax:
		return fmt.Errorf("the hold %s has no reason, or one of more than %d characters", h.Name, ReasonMax)
	case h.From < 0 || h.To < 0 || h.To != 0 && h.To <= h.From:
		return fmt.Errorf("the hold %s ends before it begins, or begins before 1970", h.Name)
	}
	return nil
}

// Covers reports whether the hold overlaps the closed interval [from, to].
func (h *AuditHold) Covers(from, to time.Time) bool {
	return !to.Before(time.UnixMilli(h.From)) && (h.To == 0 || from.Before(time.UnixMilli(h.To)))
}
