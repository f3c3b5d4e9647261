package entity

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// This file tracks what an issuer has stopped trusting, so that a manifest does not restore it. The state machine applies
// these rules, so changing them needs a protocol version.

// WithdrawnTrustMax is the maximum length of WorkloadIssuer.Withdrawn. The oldest entries are evicted.
const WithdrawnTrustMax = 4 * IssuerKeysMax

// AllTrustWithdrawn is the entry of WorkloadIssuer.Withdrawn that stands for every source of keys. It marks an issuer that
// has taken the name of a deleted one, whose keys are not remembered.
const AllTrustWithdrawn = "*"

// trustIDs identifies the issuer's sources of keys: "discovery", or a digest of each static key.
func (i *WorkloadIssuer) trustIDs() (ids []string) {
	if i.UsesDiscovery() {
		return []string{"discovery"}
	}

	for _, k := range i.Keys {
		digest := sha256.Sum256(k.PublicKey)
		ids = append(ids, hex.EncodeToString(digest[:8]))
	}
	return ids
}

// TrustsAny reports whether the issuer trusts an entry of a WorkloadIssuer.Withdrawn.
func (i *WorkloadIssuer) TrustsAny(withdrawn []string) bool {
	if slices.Contains(withdrawn, AllTrustWithdrawn) {
		return true
	}
	return slices.ContainsFunc(i.trustIDs(), func(id string) bool { return slices.Contains(withdrawn, id) })
}

// Withdrawing returns the issuer's Withdrawn after its keys change to those of next.
func (i *WorkloadIssuer) Withdrawing(next *WorkloadIssuer) []string {
	return next.Untrusted(slices.Concat(i.Withdrawn, i.trustIDs()))
}

// Untrusted returns the distinct entries that the issuer does not trust, up to the last WithdrawnTrustMax.
func (i *WorkloadIssuer) Untrusted(entries []string) (list []string) {
	trusted := i.trustIDs()
	for _, id := range entries {
		if !slices.Contains(trusted, id) && !slices.Contains(list, id) {
			list = append(list, id)
		}
	}

	list = list[max(0, len(list)-WithdrawnTrustMax):]
	if slices.Contains(entries, AllTrustWithdrawn) && !slices.Contains(list, AllTrustWithdrawn) { // it is never evicted
		list[0] = AllTrustWithdrawn
	}
	return list
}
