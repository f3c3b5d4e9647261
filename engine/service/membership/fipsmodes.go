package membership

import (
	"context"
	"strings"
	"sync"

	"cryptoserve/engine/service/nodes"
)

// FIPSMismatch is the code of the notice that nodes run in different FIPS modes.
const FIPSMismatch = "fips-mode-mismatch"

// compareFIPS asks the reachable members for their FIPS settings, and adds a notice to status if they differ.
func (s *Service) compareFIPS(ctx context.Context, status *ClusterStatus) {
	if s.fipsSetting == nil {
		return
	}
	settings := make([]string, len(status.Members))
	var calls sync.WaitGroup
	for i := range status.Members {
		if m := &status.Members[i]; m.Status != nil && m.Status.Reachable {
			calls.Go(func() { settings[i] = s.fipsSetting(ctx, m.Record.ID) })
		}
	}
	calls.Wait()
	var members []string
	distinct := map[string]bool{}
	for i, setting := range settings {
		if setting != "" {
			members, distinct[setting] = append(members, status.Members[i].Record.Name+" is "+setting), true
		}
	}
	if len(distinct) > 1 {
		status.Notices = append(status.Notices, nodes.Notice{
			Code: FIPSMismatch,
			Detail: "Nodes run in different FIPS modes, so a request can succeed on one and fail on another: " +
				strings.Join(members, ", ") + ".",
			NextStep: "Set the same fips settings on every node and restart the nodes that you change, one at a time. " +
				"Run 'cryptoserve fips check' before you set the mode to enabled.",
		})
	}
}
