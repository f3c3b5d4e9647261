package backups

import (
	"context"
	"slices"

	"cryptoserve/engine/access/loss"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
)

// After a cold start, the targets of all nodes must be read once. No process outlives a cold start, so each node keeps
// the result in memory, and one that restarts or joins later learns it from a peer.

// awaitsTargets reports whether a target of any node may not have been read since the cluster's cold start.
func (s *Service) awaitsTargets() bool {
	if s.surveyor.readAll.Load() {
		return false
	}

	servesWithPeers := !nodes.IsStandby(s.store.View(), s.nodes.ID) && len(s.peers()) > 0
	return s.surveys() || servesWithPeers
}

// peers returns the other members that may create backups.
func (s *Service) peers() (list []*entity.Member) {
	if s.config.Archive == nil || s.config.RemoteTargets == nil {
		return nil
	}

	for _, m := range s.store.View().Members() {
		if m.Primary() && m.ID != s.nodes.ID {
			list = append(list, m)
		}
	}
	return list
}

// TargetCheck returns this node's report to its peers. It contacts no target.
func (s *Service) TargetCheck() *nodes.TargetCheck {
	view := s.store.View()
	if view.Cluster() == nil {
		return nil
	}

	check := &nodes.TargetCheck{History: view.Past().Now.History, Complete: s.surveyor.readAll.Load()}
	check.Pending = s.targetsPending()
	for _, t := range s.BackupTargets() {
		if _, read := s.surveyor.readTargets.Load(t.Name); !read {
			check.Unread = append(check.Unread, t.Name)
		}
	}
	return check
}

// askPeers returns the peers' reports by node ID, and completes the check if one of them has. It omits a peer with
// another history, which may have outlived a rollback of the other disks.
func (s *Service) askPeers(ctx context.Context) (map[string]*nodes.TargetCheck, error) {
	reports := map[string]*nodes.TargetCheck{}
	peers := s.peers()
	if !s.awaitsTargets() || len(peers) == 0 || s.nodes.Info == nil {
		return reports, nil
	}

	facts := s.nodes.Info(ctx)
	if err := s.surveyor.placer.Barrier(ctx); err != nil { // a peer saves its findings before it reports
		return nil, err
	}

	history := s.store.View().Past().Now.History
	for _, n := range facts {
		isPeer := slices.ContainsFunc(peers, func(m *entity.Member) bool { return m.ID == n.ID })
		if !isPeer || n.TargetCheck == nil || n.TargetCheck.History != history {
			continue
		}

		reports[n.ID] = n.TargetCheck
		if n.TargetCheck.Complete {
			s.surveyor.readAll.Store(true)
		}
	}
	return reports, nil
}

// unreadOnPeers describes the peers' targets that neither they nor this survey have read.
func (s *Service) unreadOnPeers(reports map[string]*nodes.TargetCheck, covered *coverage) (risks loss.Risks) {
	for _, m := range s.peers() {
		targets, safeWay := s.unreadOnPeer(m.ID, reports[m.ID], covered)
		for _, name := range targets {
			if !covered.includes(m.ID, name) {
				risks = append(risks, unreadRisk("target "+name+" of node "+nodes.MemberName(m, m.ID), safeWay))
			}
		}
	}
	return risks
}

// unreadOnPeer returns the targets that a peer may not have read. Only if it has sent no report is it assumed to share
// this node's mounts, because a peer that is running reads its own.
func (s *Service) unreadOnPeer(node string, report *nodes.TargetCheck, covered *coverage) (targets []string, safeWay string) {
	switch {
	case report == nil:
		mountedHere := func(name string) bool { return slices.Contains(covered.mounted, name) }
		return slices.DeleteFunc(s.likelyTargets(node), mountedHere), safeWayToReachNode
	case report.Pending:
		targets = slices.Concat(report.Unread, s.likelyTargets(node))
		slices.Sort(targets)
		return slices.Compact(targets), safeWayToReadTarget
	default:
		return report.Unread, safeWayToReadTarget
	}
}

// likelyTargets returns the targets that a peer which does not report them may have written to.
func (s *Service) likelyTargets(node string) (names []string) {
	if schedule := s.activeSchedule(); schedule != nil {
		isScheduled := func(t BackupTarget) bool { return t.Name == schedule.Target }
		if !slices.ContainsFunc(s.BackupTargets(), isScheduled) { // otherwise, listFiles reports a missing directory
			names = append(names, schedule.Target)
		}
	}

	for _, r := range s.store.View().BackupRuns() {
		if r.Node == node && isRun(r, false) && r.Succeeded() && !slices.Contains(names, r.Target) {
			names = append(names, r.Target)
		}
	}
	return names
}

// noteRead records what a survey has read. Call it after saving the findings, if the survey could read every backup.
func (s *Service) noteRead(covered *coverage, awaited loss.Risks) {
	for _, name := range covered.own {
		s.surveyor.readTargets.Store(name, true)
	}

	if len(awaited) == 0 {
		s.surveyor.readAll.Store(true)
	}
}
