package finding

import (
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/service/membership"
)

// maxStandbyLag is the lag beyond which a standby is reported as behind.
const maxStandbyLag = 30 * time.Second

// checkStandbys returns findings for the standbys that could not take over without loss.
func checkStandbys(s *membership.ClusterStatus) (list []Finding) {
	var behind, lacking []string
	for i := range s.Members {
		m := &s.Members[i]
		if !m.Record.Standby || m.Status == nil {
			continue
		}
		name, lag := m.Record.Name, time.Duration(m.Status.LagMillis)*time.Millisecond
		lagText := fmt.Sprintf("%d entries and %v behind", m.Status.LagEntries, lag.Round(time.Second))
		switch {
		case !m.Status.Reachable && m.Status.LagKnown:
			behind = append(behind, "Standby "+name+" is unreachable and "+lagText+".")
		case !m.Status.Reachable:
			behind = append(behind, "Standby "+name+" is unreachable, and its lag is unknown.")
		case !m.Status.Healthy && len(m.MissingGenerations) == 0: // a missing master key has its own finding
			// Findings are public, and the reason may name a path.
			behind = append(behind, "Standby "+name+" is unhealthy.")
		case lag > maxStandbyLag:
			behind = append(behind, "Standby "+name+" is "+lagText+".")
		}
		if missing := m.MissingKeys(); missing != "" {
			lacking = append(lacking, "The HSM of standby "+name+" lacks "+missing+".")
		}
	}
	if len(behind) > 0 {
		list = append(list, Finding{
			"standby-behind", strings.Join(behind, " "),
			"Run 'cryptoserve status' on the standby's host and check the network between the sites. The standby " +
				"catches up automatically. Promoting it now could lose recent keys and revocations.",
		})
	}
	if len(lacking) > 0 {
		list = append(list, Finding{
			"standby-keys-missing", strings.Join(lacking, " "),
			"Run 'cryptoserve cluster master-key' and 'cryptoserve cluster hsm-keys' for details, and see " +
				"operate/standby.md. After a promotion, data under these keys could not be decrypted. " +
				"Re-encryption under a new master key waits until the standby has that key.",
		})
	}
	return list
}
