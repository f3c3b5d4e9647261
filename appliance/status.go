package appliance

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
	"cryptoserve/appliance/internal/health"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/hsmops"
	"cryptoserve/appliance/internal/peers"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/fleet"
	"cryptoserve/hsm"
)

// canFail is how many more nodes can fail; nil while that is not known, and in a cluster that nobody can join.
func (n *node) canFail() *int {
	status := n.clusterStatus.Load()
	if status == nil || n.peers.Standalone() {
		return nil
	}
	return new(status.Quorum.Spare())
}

// state says how this node is. It makes no call to the token or the disk.
func (n *node) state() wire.State {
	report := health.Evaluate(n.hsm.Status(), n.cfg.HSM.GracePeriod(), n.audit.Status(), n.cluster.Status(),
		n.conditions(), time.Now())
	return wire.State{
		State: report.State, Reasons: report.Reasons, Version: Version, Node: n.identity.NodeID,
		Cluster: n.identity.ClusterID, AuditDaysLeft: n.audit.Status().DaysLeft, CanFail: n.canFail(),
	}
}

// notReadyReason returns why this node could not replace another one, apart from its replicated state; empty if it could.
func (n *node) notReadyReason() string {
	if n.upgrades.leaving.Load() {
		return "it restarts into another program"
	}
	if token := n.hsm.Status(); token.Down {
		return "its token does not answer"
	}
	if !health.AuditWritable(n.audit.Status()) {
		return "its audit log cannot be written"
	}
	if n.pki.CheckPeer() != nil {
		return "its certificate cannot be renewed"
	}
	if n.pki.Server() != nil { // the engine is there before it
		if n.engine.AwaitsMasterKey() {
			return "its token lacks a master key: see 'cryptoserve cluster master-key'"
		}
	}
	return ""
}

// clusterWatchInterval is how often a node asks how the others are.
const clusterWatchInterval = 5 * time.Second

func (n *node) watchCluster(ctx context.Context) {
	tick := time.NewTicker(clusterWatchInterval)
	defer tick.Stop()
	for {
		n.clusterStatus.Store(n.engine.LocalClusterStatus(ctx))
		n.engine.WatchRotation(ctx)
		installed, _ := n.upgrades.installed.Version(ctx, Version) // empty when it does not run: an upgrade says why
		n.upgrades.installedVersion.Store(&installed)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// conditions collects what the other parts report about this node.
func (n *node) conditions() health.Conditions {
	now := host.Now()
	c := health.Conditions{
		Current:      n.engine.HasLease(),
		RejectedBy:   n.peers.RejectedBy(),
		Upgrade:      n.engine.Upgrade(),
		Notices:      n.engine.Notices(),
		Backups:      n.engine.BackupProblem(),
		SplitBrain:   n.peers.SplitBrainFinding(time.Now()),
		Certificates: n.pki.Finding(now),
		Clock:        n.clockFinding(),
		MasterKey:    n.engine.MissingMasterKey(),
		Rotation:     n.engine.StalledRotation(),
		Reload:       n.reloadFailure.Load(),
		AuditLog:     n.signer.TamperFinding(),
		Unsigned:     n.signer.UnsignedFinding(),
		Sinks:        health.SinkFindings(n.sinks.Status(), now),
		PreviousCA:   n.pki.PreviousCANotice(now),
	}
	if socket := n.socket.Load(); socket != nil {
		c.Socket = *socket
	}
	return c
}

// logNotices logs what waits for a person, when it is new. logged holds the details of the last time.
func (n *node) logNotices(logged map[string]bool) map[string]bool {
	now := map[string]bool{}
	for _, notice := range n.engine.Notices() {
		if now[notice.Detail] = true; !logged[notice.Detail] {
			n.log.Warn("something waits for a person",
				"code", notice.Code, "detail", notice.Detail, "next_step", notice.NextStep)
		}
	}
	return now
}

// ready reports whether the node may be sent requests.
func (n *node) ready() error {
	if !n.engine.HasLease() {
		return fault.New(fault.StaleReplica, "appliance.ready", health.NoQuorum)
	}
	if s := n.state(); s.State == wire.StateFailed {
		return fault.New(fault.Unavailable, "appliance.ready", s.Reasons[0].Detail)
	}
	if missing := n.engine.MissingMasterKey(); missing != nil && n.engine.AwaitsMasterKey() {
		return fault.New(fault.Unavailable, "appliance.ready", missing.Detail)
	}
	return nil
}

// findings returns what needs a person, the worst first: the reasons of a state of the node, and what is wrong with the
// cluster and the disk.
func (n *node) findings(state *wire.State) []finding.Finding {
	var list []finding.Finding
	for _, r := range state.Reasons {
		list = append(list, finding.Finding{Code: r.Code, Detail: r.Detail, NextStep: r.NextStep})
	}
	// A blocked quorum is running. The state names its fix, which is not to start nodes or to force a new cluster.
	if status := n.clusterStatus.Load(); status != nil && n.cluster.Status().Blocked == nil {
		list = append(list, finding.CheckCluster(status)...)
	}
	if installed := n.upgrades.installedVersion.Load(); installed != nil {
		list = append(list, finding.CheckInstalledVersion(Version, *installed)...)
	}
	if free, _, err := audit.Space(n.cfg.DataDir); err == nil {
		list = append(list, finding.CheckDisk(uint64(max(free, 0)))...)
	}
	if n.engine.HasLease() { // a stale state may lack the latest backups
		list = append(list, health.BackupFindings(n.engine.BackupStatus(), n.dev)...)
	}
	finding.Sort(list)
	return list
}

// health is the state with all findings as its reasons, and one sentence about them.
func (n *node) health() wire.State {
	n.engine.RefreshBackupStatus()
	state := n.state()
	list := n.findings(&state)
	state.Reasons = make([]wire.Reason, 0, len(list))
	for i := range list {
		f := &list[i]
		state.Reasons = append(state.Reasons, wire.Reason{
			Code: f.Code, Detail: f.Detail, NextStep: f.NextStep, Urgency: string(f.Urgency()),
		})
	}
	healthy := health.Describe(n.clusterStatus.Load(), n.engine.BackupStatus(), n.cluster.View().BackupRuns())
	state.Summary = finding.Summary(list, healthy)
	return state
}

// watchState runs every second. It drops cached keys that have outlived the HSM grace period, saves the member list,
// and logs state changes with the causes that /health/state does not show.
func (n *node) watchState(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last, logged := wire.StateOperational, map[string]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.engine.Tend()
			n.peers.SaveMembers()
			logged = n.logNotices(logged)
			if s := n.state(); s.State != last {
				n.log.Warn("the node's state changed", "from", last, "to", s.State, "reasons", s.Reasons,
					"audit", n.audit.Status().Reason, "ledger", n.cluster.Status().Reason)
				last = s.State
			}
		}
	}
}

// facts returns what this node says of itself. A token that does not answer has no name.
func (n *node) facts(ctx context.Context) peers.Facts {
	f := peers.Facts{Check: hsmops.CheckValues(n.hsm.KeyCheckValues())}
	if serial, err := n.hsm.Serial(ctx); err == nil {
		sum := sha256.Sum256([]byte(serial))
		f.Token = hex.EncodeToString(sum[:])
	}
	f.Certificates, f.Activity, f.State = n.pki.Validities(), n.activity.Sample(host.Now()), hsmState(n.hsm)
	f.Installed, _ = n.upgrades.installed.Version(ctx, Version) // an upgrade says what is wrong with it
	if n.pki.Server() != nil {                                  // the engine is there before it
		f.MasterKeyProblem = n.engine.MasterKeyProblem()
	}
	f.Clock = new(n.clock.Read())
	f.Generations = slices.Sorted(maps.Keys(n.hsm.Generations()))
	return f
}

// hsmState makes no call to the token.
func hsmState(t *hsm.Token) *fleet.HSMState {
	work, profile := t.Work(), t.Profile()
	s := &fleet.HSMState{
		Profile: profile.Name, Keys: string(hsm.KeysFull), Responsive: !t.Status().Down, Busy: work.Busy,
		Open: work.Sessions, Unsupported: []string{},
	}
	if !profile.Wraps() {
		s.Keys = string(hsm.KeysDeriveOnly)
	}
	for _, name := range t.Lacks() {
		s.Unsupported = append(s.Unsupported, string(name))
	}
	return s
}
