package settings

import (
	"context"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/record/clustersettings"
)

// ProbeWait is how long a change waits for the members' probes.
const ProbeWait = clustersettings.ProbeTimeout + time.Second

// probeOnMembers has the members contact the servers that a valid, authorized proposal adds or changes. A failure
// is a risk that can be forced, because a server may be down or not installed yet.
func (s *Service) probeOnMembers(ctx context.Context, p *settingsProposal) {
	var parts []string
	var withheld []clustersettings.Probe
	for _, part := range p.before.PartsToProbe(p.next) {
		if p.NeedsApproval && p.before.MovesSecret(p.next, part) {
			withheld = append(withheld, notChecked("the stored secret is used at a new destination only by the "+
				"second approver", part)...)
		} else {
			parts = append(parts, part)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.base.Timeout(ProbeWait))
	defer cancel()
	var calls sync.WaitGroup
	for i := range p.Nodes {
		n := &p.Nodes[i]
		calls.Go(func() { n.Probes = slices.Concat(s.probeOn(ctx, n, p.next, parts), withheld) })
	}
	calls.Wait()
}

func (s *Service) probeOn(
	ctx context.Context, n *NodeCheck, proposed clustersettings.Values, parts []string,
) []clustersettings.Probe {
	if !n.Checked || len(parts) == 0 {
		return notChecked("the node did not respond", parts...)
	}
	probes, err := s.config.Nodes.ProbeSettings(ctx, n.ID, proposed, parts)
	if err != nil {
		return notChecked("the node did not complete the check", parts...)
	}
	for _, part := range parts {
		if !slices.ContainsFunc(probes, func(p clustersettings.Probe) bool { return p.Part == part }) {
			probes = append(probes, notChecked("the node's configuration file or a drill overrides it", part)...)
		}
	}
	return probes
}

func notChecked(reason string, parts ...string) (probes []clustersettings.Probe) {
	for _, part := range parts {
		probes = append(probes, clustersettings.Probe{Part: part, Result: clustersettings.NotChecked, Detail: reason})
	}
	return probes
}
