package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"os"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/atomicfile"
)

// sharedHSMFile records, by node ID, whether another member uses the same PKCS#11 token as this node. It lets 'hsm
// change-pin' name those members while the node is stopped.
const sharedHSMFile = "shared-hsm.json"

// WatchSharedHSM asks the members for their HSM every sharedHSMInterval, and every sharedHSMRetry while one has not
// responded yet.
const (
	sharedHSMInterval = 10 * time.Minute
	sharedHSMRetry    = 5 * time.Second
)

// WatchSharedHSM keeps sharedHSMFile up to date until ctx is canceled. facts is the result of ServeFacts.
func (s *Service) WatchSharedHSM(ctx context.Context, dir datadir.Dir, facts func(context.Context) []nodes.NodeInfo) {
	if s.Standalone() {
		return
	}
	tick := time.NewTicker(sharedHSMRetry)
	defer tick.Stop()
	var asked time.Time
	for {
		_, unknown := classify(s.Others(), readSharedHSM(dir))
		if len(unknown) > 0 || len(s.Others()) > 0 && time.Since(asked) > sharedHSMInterval {
			asked = time.Now()
			if err := recordSharedHSM(dir, facts(ctx)); err != nil {
				s.log.Warn("failed to save the list of nodes that share the HSM", "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// recordSharedHSM updates sharedHSMFile from facts, whose first entry describes this node. It keeps the previous entry
// of a member that is unreachable or whose HSM is unavailable.
func recordSharedHSM(dir datadir.Dir, facts []nodes.NodeInfo) error {
	if facts[0].HSMID == "" {
		return nil
	}
	before := readSharedHSM(dir)
	shares := maps.Clone(before)
	for _, other := range facts[1:] {
		if other.HSMID != "" {
			shares[other.ID] = other.HSMID == facts[0].HSMID
		}
	}
	if maps.Equal(shares, before) {
		return nil
	}
	raw, err := json.Marshal(shares)
	if err != nil {
		return err
	}
	return atomicfile.Replace(dir.Path(sharedHSMFile), raw)
}

// readSharedHSM returns the content of sharedHSMFile, or an empty map if the file is missing or corrupt.
func readSharedHSM(dir datadir.Dir) map[string]bool {
	var shares map[string]bool
	raw, err := os.ReadFile(dir.Path(sharedHSMFile))
	if err != nil || json.Unmarshal(raw, &shares) != nil || shares == nil {
		return map[string]bool{}
	}
	return shares
}

// SharingHSM returns the names of the other members that reported the same PKCS#11 token as the stopped node self, and
// the names of those whose token is unknown. A cloned SoftHSM2 token cannot be distinguished from a shared one.
func SharingHSM(dir datadir.Dir, self string) (sharing, unknown []string, err error) {
	list, err := OpenMemberList(dir)
	if err != nil {
		return nil, nil, err
	}
	var others []Member
	for _, m := range list.All() {
		if m.ID != self && !m.Removed {
			others = append(others, m)
		}
	}
	sharing, unknown = classify(others, readSharedHSM(dir))
	return sharing, unknown, nil
}

func classify(members []Member, shares map[string]bool) (sharing, unknown []string) {
	for _, m := range members {
		if same, known := shares[m.ID]; same {
			sharing = append(sharing, cmp.Or(m.Name, m.ID))
		} else if !known {
			unknown = append(unknown, cmp.Or(m.Name, m.ID))
		}
	}
	return sharing, unknown
}
