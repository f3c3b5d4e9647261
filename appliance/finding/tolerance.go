package finding

import (
	"fmt"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/membership"
)

// checkTolerance returns a finding if the cluster tolerates fewer failures than it did with all its nodes.
func checkTolerance(s *membership.ClusterStatus) []Finding {
	q := s.Quorum
	what, next, _ := strings.Cut(s.FaultTolerance, "; ")
	size := max(q.Voters, sizeBeforeRemovals(s.Members))
	full, spare := (size-1)/2, max(q.Spare(), 0)
	switch {
	case q.Voters >= 3 && q.Spare() < 0:
		return []Finding{{"no-majority", sentence(what), sentence(next)}}
	case q.Voters >= 3 && q.Spare() == 0:
		return []Finding{{"no-spare-node", sentence(what), sentence(next)}}
	case spare >= full:
		return nil
	default:
		next = "Join a node to replace each removed one."
		if q.Healthy < q.Voters {
			next = "Start, repair or replace the voters that 'cryptoserve cluster status' shows as unavailable."
		}
		return []Finding{{
			"failure-tolerance-reduced",
			fmt.Sprintf("Failure tolerance has dropped from %d to %d: %d of %d voters are healthy.",
				full, spare, q.Healthy, q.Voters),
			next + " To accept the lower tolerance, run 'cryptoserve cluster accept-finding failure-tolerance-reduced'.",
		}}
	}
}

// sizeBeforeRemovals returns the largest number of members, other than standbys, that the cluster had when it removed
// one. It is 0 if none was removed.
func sizeBeforeRemovals(members []membership.MemberInfo) (largest int) {
	for i := range members {
		removed := members[i].Record
		if removed.Status != entity.MemberRemoved || removed.Standby {
			continue
		}
		size := 0
		for j := range members {
			m := members[j].Record
			stayed := m.Status == entity.MemberActive || m.RemovedAt >= removed.RemovedAt
			if !m.Standby && m.JoinedAt <= removed.RemovedAt && stayed {
				size++
			}
		}
		largest = max(largest, size)
	}
	return largest
}
