package finding

import (
	"slices"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// IsAccepted reports whether an acceptance covers a finding. Accepting an event also covers earlier ones with its code.
func IsAccepted(accepted []entity.AcceptedFinding, code, detail string) bool {
	return slices.ContainsFunc(accepted, func(a entity.AcceptedFinding) bool {
		coversEarlier := KindOf(code).Event && detail < a.Detail
		return a.Code == code && (a.Detail == detail || coversEarlier)
	})
}

// UpdateEvents replaces each event in list with the latest one that a peer reports under the same code, because a node
// that joined later may know only of an earlier one. It ignores peers with an untrusted clock: accepting an event that
// they report too early would hide the real one.
func UpdateEvents(list []Finding, peers []wire.NodeHealth) {
	untrustedClock := func(r wire.Reason) bool { return r.Code == "clock-untrusted" }

	for _, peer := range peers {
		if slices.ContainsFunc(peer.Findings, untrustedClock) {
			continue
		}

		for _, r := range peer.Findings {
			earlier := slices.IndexFunc(list, func(f Finding) bool { return f.Code == r.Code && f.Detail < r.Detail })
			if earlier >= 0 && KindOf(r.Code).Event {
				list[earlier] = Finding{r.Code, r.Detail, r.NextStep}
			}
		}
	}
}
