package erasure

import (
	"slices"
	"sort"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Before cluster protocol version 9, command.ShredSecrets cannot name versions, and erases a tenant's in the order of
// their waiting periods. One that waits therefore holds back the later ones.

var heldBack = loss.Risks{{
	Evidence: "the erasure of another secret version or KMIP object waits, and the cluster erases them in order until its " +
		"upgrade is finalized",
	SafeWay: "finalize the upgrade",
}}

// secretQueue returns the secret versions that must be erased no later than those among the records, earliest first. It
// stops after those that the next command could erase.
func (s *Service) secretQueue(tenant string, records []any) (queue []any) {
	view := s.base.Store.View()
	if view.Cluster().Since9() {
		return nil
	}

	var through int64
	for _, record := range records {
		if v, ok := record.(*entity.SecretVersion); ok {
			through = max(through, v.DestroyAt)
		}
	}
	if through == 0 {
		return nil
	}

	for v := range view.Tenant(tenant).SecretVersionsDueBy(through) {
		if v.DestroyAt > through {
			break
		}

		queue = append(queue, v)
		if len(queue) == command.MaxShreddedSecrets {
			through = v.DestroyAt // a command cannot separate versions with the same time
		}
	}
	return queue
}

// keepOrder postpones each secret version's date to the latest date of the queued versions that are due no later.
func keepOrder(dates map[any]Date, queue []any) {
	latest := make([]Date, len(queue)) // of the queue up to each position
	var running Date
	for i, record := range queue {
		running.At = max(running.At, dates[record].At)
		running.Open = running.Open || dates[record].Open
		latest[i] = running
	}

	for record, date := range dates {
		v, isSecret := record.(*entity.SecretVersion)
		if !isSecret {
			continue
		}

		ahead := sort.Search(len(queue), func(i int) bool { return storedDestruction(queue[i]).due > v.DestroyAt })
		if ahead == 0 {
			continue
		}

		blocker := latest[ahead-1]
		opensDate := blocker.Open && !date.Open
		if blocker.At > date.At || opensDate {
			dates[record] = Date{
				At: max(date.At, blocker.At), Open: date.Open || blocker.Open, Delays: slices.Concat(date.Delays, heldBack),
			}
		}
	}
}
