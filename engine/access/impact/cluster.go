package impact

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/directory"
)

// clusterOperations are the operations on nodes, master keys, backups and settings.
var clusterOperations = []Operation{
	{Action: rbac.RemoveMember, plan: onMember(func(f *Facts, m *directory.Member) []Effect {
		return []Effect{
			effect("It serves nothing from then on and cannot come back: its machine can join as a new node. Its token keeps the keys until it is cleared."),
			f.quorumWithout(m.ID, true),
		}
	})},
	{Action: rbac.SealNode, plan: onMember(func(f *Facts, m *directory.Member) []Effect {
		return []Effect{
			effect("It logs out of its token, forgets every key and serves nothing until somebody unseals it on its machine."), f.quorumWithout(m.ID, false),
		}
	})},
	{Name: "cluster.seal", Action: rbac.SealNode, plan: func(f *Facts, _ string) (*Plan, error) {
		return newPlan("all nodes", effect("Every node (%d now) logs out of its token and forgets every key. No program is served and nobody can sign in, until somebody "+
			"runs 'cryptoserve unseal' on the machine of each node.", len(f.Nodes()))), nil
	}},
	{Action: rbac.ShutdownCluster, plan: func(f *Facts, _ string) (*Plan, error) {
		return newPlan("all nodes", effect("Every node (%d now) finishes its requests and exits. No application is served "+
			"until an operator starts a quorum of nodes on their hosts.", len(f.Nodes()))), nil
	}},
	{Action: rbac.UpgradeNode, plan: onMember(func(f *Facts, m *directory.Member) []Effect {
		return []Effect{
			effect("It hands over the lead and answers what it has begun. Then it is gone for some seconds, and so is a page that comes from it."), f.quorumWithout(m.ID, false),
		}
	})},
	{Action: rbac.TransferLeadership, NonDestructive: true, plan: func(f *Facts, id string) (*Plan, error) {
		name := "another node"
		if id != "" {
			m := f.Cluster.Member(id)
			if m == nil {
				return nil, notFound("node")
			}
			name = m.Name
		}
		return newPlan(name, effect("Changes wait for a moment while the nodes agree. Encryption and decryption go on.")), nil
	}},
	{Action: rbac.ConfirmClock, plan: func(f *Facts, _ string) (*Plan, error) {
		return newPlan("the clock",
			volatileEffect(f.Now.UTC().Format(time.DateOnly), "The node's clock reads %s. Confirm it only if that is correct.",
				f.Now.UTC().Format(time.RFC3339)),
			effect("Audit records and backups that are past retention by this clock are deleted. "+
				"Scheduled key and tenant deletions keep their remaining waiting time."),
		), nil
	}},
	{Action: rbac.FinalizeVersion, plan: func(*Facts, string) (*Plan, error) {
		return newPlan("the upgrade", effect("The nodes write in the new form from then on. The former program cannot read that: there is no way back.")), nil
	}},
	{Action: rbac.ContainNode},
	{Action: rbac.ContainRecovered},

	{Action: rbac.RotateMasterKey, NonDestructive: true, plan: func(*Facts, string) (*Plan, error) {
		return newPlan("the master key", effect("Every node keeps serving. New key versions use the new master key as soon as all nodes have it; the former one "+
			"stays for what needs it.")), nil
	}},
	{Action: rbac.RetireMasterKey, plan: planRetireMasterKey},
	{Action: rbac.RotateCA, plan: func(*Facts, string) (*Plan, error) {
		return newPlan("the CA", effect("It takes two steps. The first makes a new CA: give its certificate to every program. The second has the nodes use it: "+
			"programs that do not trust it by then refuse them.")), nil
	}},

	{Action: rbac.ReleaseAuditHold, plan: func(*Facts, string) (*Plan, error) {
		return newPlan("the hold", effect("Within a minute each node removes what no other hold keeps and is past audit.keep. Nothing brings it back.")), nil
	}},
	{Action: rbac.RestoreBackup, plan: planRestoreBackup},
	{Action: rbac.ChangeSettings, approvalRule: directory.ActionChangeSettings, plan: func(f *Facts, _ string) (*Plan, error) {
		return newPlan(f.Tenant.Record().Name, effect("Every node goes by the new limits and rules at once, for people and %s.", countApplications(f.Tenant))), nil
	}},
}

// onMember returns a plan function for an operation on a node. An empty ID selects the node that serves the request.
func onMember(effects func(*Facts, *directory.Member) []Effect) func(*Facts, string) (*Plan, error) {
	return func(f *Facts, id string) (*Plan, error) {
		id = cmp.Or(id, f.Node)
		m := f.Cluster.Member(id)
		if m == nil && id == f.Node { // a standalone node has no member record
			m = &directory.Member{ID: id, Name: "this node"}
		}
		if m == nil {
			return nil, notFound("node")
		}
		return newPlan(m.Name, effects(f, m)...), nil
	}
}

// quorumWithout describes the cluster's failure tolerance once a node is removed or out of service.
func (f *Facts) quorumWithout(id string, removed bool) Effect {
	voters, healthy := 0, 0
	for _, n := range f.Nodes() {
		if !n.Voter || removed && n.ID == id {
			continue
		}
		voters++
		if n.Healthy && n.Reachable && n.ID != id {
			healthy++
		}
	}
	spare := healthy - (voters/2 + 1)
	switch {
	case healthy == 0:
		return effect("No other node serves: nobody can encrypt or decrypt then.")
	case spare < 0:
		return effect("Then %d of %d nodes are healthy, which is no majority: nothing can be changed, and the others stop serving.", healthy, voters)
	case spare == 0:
		return effect("Then %d of %d nodes are healthy, and none of them may fail.", healthy, voters)
	default:
		return effect("Then %d of %d nodes are healthy, and %d of them may fail.", healthy, voters, spare)
	}
}

func planRetireMasterKey(f *Facts, target string) (*Plan, error) {
	n, err := strconv.ParseUint(target, 10, 32)
	if err != nil {
		return nil, notFound("master key")
	}
	needed := 0
	for _, count := range f.Cluster.MasterNeeds(f.Now.UnixMilli())[uint32(n)] {
		needed += count
	}
	p := newPlan("master key "+target, effect("Every node permanently deletes it from its HSM. Backups that need it can no longer be restored."),
		effect("If you abandon it instead, nothing is deleted, and the nodes stop waiting for it."))
	if needed > 0 {
		p.Effects = append(p.Effects, effect("It is refused for now, unless the key is lost and you abandon it: %s.", plural(needed, "record needs it", "records need it")))
	}
	return f.requireSecondOperator(p), nil
}

func planRestoreBackup(f *Facts, id string) (*Plan, error) {
	runs := f.Cluster.BackupRuns()
	i := slices.IndexFunc(runs, func(r *directory.BackupRun) bool { return r.Backup == id && !r.Rehearse && !r.Restore })
	when := "since the backup was made"
	if i >= 0 {
		when = fmt.Sprintf("since the backup was made, %s", f.ago(time.UnixMilli(runs[i].At)))
	}
	rehearsed := slices.ContainsFunc(runs, func(r *directory.BackupRun) bool { return r.Backup == id && r.Rehearse && r.Succeeded() })
	p := newPlan(id,
		volatileEffect("undone", "What people and programs changed %s, is undone, for all tenants. Keys made since then are kept, and so are stricter rights.", when),
		effect("The present state is backed up first."))
	if !rehearsed {
		p.Effects = append(p.Effects, effect("Nobody has rehearsed this backup: do that first, it changes nothing."))
	}
	return f.requireSecondOperator(p), nil
}

// requireSecondOperator adds the second approver to a plan if the cluster requires dual control.
func (f *Facts) requireSecondOperator(p *Plan) *Plan {
	if f.NeedsSecondOperator {
		p.Approvers = 1
		p.Effects = append(p.Effects, effect("Nothing happens before another operator has asked for the same, within a day."))
	}
	return p
}
