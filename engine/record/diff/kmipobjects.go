package diff

import (
	"fmt"

	"cryptoserve/engine/record/entity"
)

// describeKMIPObject omits the digest, which would let a reader of the log guess a password.
func describeKMIPObject(s *entity.Secret) *object {
	o, k := newObject("kmip-object", s.Tenant, s.Name(), ""), s.KMIP
	set(o, "type", k.Type)
	set(o, "algorithm", k.Algorithm)
	set(o, "length", k.Length)
	set(o, "usage_mask", k.UsageMask)
	o.mark("generated", k.Generated)
	o.mark("imported", k.Imported)
	o.mark("sensitive", k.Sensitive)
	o.mark("not_extractable", k.NotExtractable)
	set(o, "state", k.State)
	o.time("activation_at", k.ActivationAt)
	o.time("deactivation_at", k.DeactivationAt)
	o.time("process_start_at", k.ProcessStartAt)
	o.time("protect_stop_at", k.ProtectStopAt)
	o.time("compromised_at", k.CompromisedAt)
	o.time("compromise_occurred_at", k.CompromiseOccurredAt)
	set(o, "revocation_code", k.RevocationCode)
	o.note("revocation_message", k.RevocationMessage)
	o.time("destroyed_at", k.DestroyedAt)
	o.mark("erased", k.Erased)
	for _, l := range s.CurrentLocks() {
		o.mark("locks."+string(l.Cause), true)
		o.time("locks."+string(l.Cause)+".undo_until", l.Until)
	}
	var names []string
	for _, name := range k.Names {
		names = append(names, name.Value)
	}
	list(o, "names", names)
	// Like labels, these hold arbitrary client data, so the log shows only that they changed.
	if len(k.Links)+len(k.Attributes) > 0 {
		o.hidden("attributes", fmt.Sprintf("%#v%#v", k.Links, k.Attributes))
	}
	return o
}
