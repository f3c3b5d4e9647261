package settings

import (
	"slices"
	"strings"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// This file applies the loss guard to the cluster settings. The checks need the members' responses and the decrypted
// values, so they run on the proposal and not on its command.

// forcedSuffix ends the ID of a request that overrides the loss guard. Like entity.ForcedMark, it can be stored at every
// cluster protocol version, and every client shows it to the approver.
const forcedSuffix = "_forced"

const forcedEffect = "The requester forced this change, so it applies despite its risks; a dry run of the approval lists them."

func isForced(r *entity.SettingsRequest) bool { return strings.HasSuffix(r.ID, forcedSuffix) }

// settingsRisks returns the reasons why a validated and probed proposal needs forcing.
func (s *Service) settingsRisks(p *settingsProposal) loss.Risks {
	return slices.Concat(p.removedTargetRisks(), p.permanentRoleRisks(s.store.View()), p.failedProbeRisks())
}

// rejectRisks returns a conflict if the proposal has risks that were not accepted. Only the requester can force a change.
// A second operator accepts that by approving the request, or by sending the same forced change.
func (p *settingsProposal) rejectRisks(c *usecase.Call, action rbac.Action) error {
	if p.request == nil || len(p.Risks) == 0 {
		return c.RejectRisks(p.Risks)
	}

	if !isForced(p.request) {
		return fault.Wrap(fault.Conflict, opSettings, "the request was not approved, because "+p.Risks.Reason()+": "+
			p.Risks.String()+"; to accept the "+p.Risks.Stake()+", have the requester repeat the change with --force",
			usecase.CauseLossRisk)
	}

	if action == rbac.ApproveClusterSettings {
		c.Force = true
	}
	return c.RejectRisks(p.Risks)
}

// removedTargetRisks names the backup targets that a node would lose, including those from its initial setup.
func (p *settingsProposal) removedTargetRisks() (risks loss.Risks) {
	if !p.affects(keyTargets) {
		return nil
	}

	remaining := clustersettings.EntryNames(p.next[keyTargets])
	removed := slices.DeleteFunc(clustersettings.EntryNames(p.before[keyTargets]), func(name string) bool {
		return slices.Contains(remaining, name)
	})
	for _, n := range p.Nodes {
		removed = append(removed, n.RemovedTargets...)
	}
	slices.Sort(removed)

	for _, name := range slices.Compact(removed) {
		risks = append(risks, loss.Risk{
			Evidence: "the change removes the backup target " + name + " and its stored credentials",
			SafeWay:  "a list replaces the whole list, so include every target that you want to keep",
		})
	}
	return risks
}

// failedProbeRisks names the servers that a node could not use.
func (p *settingsProposal) failedProbeRisks() (risks loss.Risks) {
	for _, n := range p.Nodes {
		for _, probe := range n.Probes {
			if probe.Result == clustersettings.Failed {
				risks = append(risks, loss.Risk{
					Evidence: "the check of " + probe.Part + " failed on node " + n.Name + ": " + probe.Detail,
					SafeWay:  "correct the setting or the server first",
				})
			}
		}
	}
	return risks
}
