package usecase

import (
	"cmp"
	"fmt"
	"time"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

const (
	safeWayToMoveLookups = "have the clients name a key version in every request, and wait until 30 days have passed " +
		"without a lookup (see operate/key-rotation.md#keys-that-serve-lookups)"
	safeWayToStopLookups = "first move the lookups to a new version with a rotation " +
		"(see operate/key-rotation.md#keys-that-serve-lookups)"
)

// LookupVersionOf returns the version that a named key, or for "" the context's own key, uses for lookups. It returns nil
// if there is no such key.
func LookupVersionOf(tenant TenantView, context, keyName string) *keys.Version {
	if k := tenant.NamedKey(keyName); k != nil {
		return tenant.Version(k.ActiveKey)
	}
	if c := tenant.Context(context); c != nil && keyName == "" {
		return tenant.Version(c.LookupVersion())
	}
	return nil
}

// VersionLookupRisks returns the risk of moving a key's lookups away from v, or else of stopping them.
func (b *Base) VersionLookupRisks(tenant TenantView, v *keys.Version, moves bool) loss.Risks {
	if !b.servesLookups(tenant, v) {
		return nil
	}

	name := fmt.Sprintf("version %d of %s", v.Number, cmp.Or(v.KeyName, v.Context))
	if moves {
		return loss.Risks{movedLookups(tenant, v, name)}
	}
	return loss.Risks{{Evidence: lookupEvidence(tenant, v, name) + ", and they would fail", SafeWay: safeWayToStopLookups}}
}

// servesLookups reports whether a version, which may be nil, has served a lookup within the quiet period.
func (b *Base) servesLookups(tenant TenantView, v *keys.Version) bool {
	last := entity.LastLookup(tenant, v)
	return last != 0 && b.Clock().Earliest().Sub(time.UnixMilli(last)) < loss.QuietPeriod
}

func movedLookups(tenant TenantView, v *keys.Version, name string) loss.Risk {
	return loss.Risk{
		Evidence: lookupEvidence(tenant, v, name) + ", and a new version would make them miss the stored rows",
		SafeWay:  safeWayToMoveLookups,
	}
}

func lookupEvidence(tenant TenantView, v *keys.Version, name string) string {
	at := time.UnixMilli(entity.LastLookup(tenant, v)).UTC().Format(time.RFC3339)
	return name + " serves lookups (HMACs or convergent ciphertexts without a named version, as late as " + at + ")"
}
