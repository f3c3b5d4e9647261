package usecase

import (
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
)

// ErrRequestRevived rejects the approval of a request that the replicated state would take for open.
var ErrRequestRevived = fault.New(fault.Conflict, "engine.clock", "the request expired before this node's clock was "+
	"set back; correct the clock, or reject the request and submit it again")

// Unexpired reports whether a credential is within its lifetime, and not only because the system clock was set back.
func (b *Base) Unexpired(v Validity) bool {
	return entity.ValidAt(v.lifetime.Start, v.lifetime.End, b.Now().UnixMilli()) && !b.Revived(v)
}

// Revived reports whether a stored credential or request had expired before the system clock was set back.
func (b *Base) Revived(v Validity) bool { return b.Guard.StoredRevived(v.lifetime) }

// CheckConsents fails if a consent to the request is open only because the system clock was set back.
func (b *Base) CheckConsents(p entity.DualControl, request string) error {
	for _, c := range p.Cluster.Consents {
		if c.Request == request && c.Open(p.At) && b.Revived(ConsentValidity(c)) {
			return ErrRequestRevived
		}
	}
	return nil
}

// timedOut reports whether a login session has been idle for too long.
func (b *Base) timedOut(s *entity.Session) bool {
	if s.IsCredential() {
		return false
	}

	idle := idleValidity(s)
	return idle.lifetime.End <= b.Now().UnixMilli() || b.Revived(idle)
}
