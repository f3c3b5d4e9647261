package procedure

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"cryptoserve/api/wire"
)

// Replacement holds the steps that replace a node.
type Replacement struct{ Remove, Invite, Join, Approve, Serve Step }

// Replace returns the progress of replacing a member.
func Replace(
	s *wire.Cluster, old *wire.ClusterMember, invitations []wire.JoinInvitation, joins []wire.Join,
) Replacement {
	removed := old.Now == nil
	since := func(stamp string) bool { return removed && !parseTime(stamp).Before(parseTime(old.RemovedAt)) }
	r := Replacement{
		Remove:  Step{ID: old.ID, Name: "Remove " + nameOf(old)},
		Invite:  Step{Name: "Invite the new node"},
		Join:    Step{Name: "Run the join command on the new host"},
		Approve: Step{Name: "Compare the fingerprint and approve the join"},
		Serve:   Step{Name: "The new node starts and catches up"},
	}
	node := replacements(s, joins)[old.ID]
	approved := node.member != nil
	if j := node.join; j != nil {
		r.Approve.ID, r.Join.Detail = j.ID, "requested by "+j.Name+" at "+j.Address
		approved = approved || j.State != "waiting"
	}
	joined := approved || r.Approve.ID != ""
	invited := joined || slices.ContainsFunc(invitations, func(i wire.JoinInvitation) bool { return since(i.CreatedAt) })
	serves := false
	switch successor := node.member; {
	case successor == nil:
	case successor.Now == nil:
		serves, r.Serve.Detail = true, nameOf(successor)+" has since been removed, and needs its own replacement"
	default:
		serves = successor.Now.Healthy && (successor.Now.Voter || successor.Standby)
		r.Serve.ID, r.Serve.Detail = successor.ID, successor.Now.Reason
	}
	r.Remove.State = stateOf(removed, Ready)
	r.Invite.State = after(r.Remove, stateOf(invited, Ready))
	r.Join.State = after(r.Invite, stateOf(joined, Waiting))
	r.Approve.State = after(r.Join, stateOf(approved, Ready))
	r.Serve.State = after(r.Approve, stateOf(serves, Waiting))
	return r
}

// arrival is a node that has joined or has requested to.
type arrival struct {
	at      time.Time
	standby bool
	member  *wire.ClusterMember // nil until the node has joined
	join    *wire.Join          // nil if the request is no longer listed
}

// arrivals returns the members in the order in which they joined, followed by the open requests in order.
func arrivals(s *wire.Cluster, joins []wire.Join) []arrival {
	var joined, requested []arrival
	for i := range s.Members {
		m := &s.Members[i]
		joined = append(joined, arrival{at: parseTime(m.JoinedAt), standby: m.Standby, member: m})
	}
	for i := range joins {
		j := &joins[i]
		switch k := slices.IndexFunc(joined, func(a arrival) bool { return a.member.ID == j.Node }); {
		case j.State == "denied":
		case k >= 0:
			joined[k].join = j
		default:
			requested = append(requested, arrival{at: parseTime(j.CreatedAt), standby: j.Standby, join: j})
		}
	}
	byTime := func(a, b arrival) int { return a.at.Compare(b.at) }
	slices.SortStableFunc(joined, byTime)
	slices.SortStableFunc(requested, byTime)
	return append(joined, requested...)
}

// replacements pairs each node that arrived with the latest unpaired member that was removed before it, so that a
// member that was never replaced takes no later node. Only a standby replaces a standby, and only a voter a voter. The
// result is by the removed member's ID.
func replacements(s *wire.Cluster, joins []wire.Join) map[string]arrival {
	unpaired := slices.DeleteFunc(slices.Clone(s.Members), func(m wire.ClusterMember) bool { return m.Now != nil })
	slices.SortStableFunc(unpaired, func(a, b wire.ClusterMember) int {
		return parseTime(b.RemovedAt).Compare(parseTime(a.RemovedAt))
	})
	pairs := map[string]arrival{}
	for _, a := range arrivals(s, joins) {
		k := slices.IndexFunc(unpaired, func(old wire.ClusterMember) bool {
			itself := a.member != nil && a.member.ID == old.ID
			return !itself && a.standby == old.Standby && !a.at.Before(parseTime(old.RemovedAt))
		})
		if k >= 0 {
			pairs[unpaired[k].ID] = a
			unpaired = slices.Delete(unpaired, k, k+1)
		}
	}
	return pairs
}

// after returns Pending until the previous step is done.
func after(previous Step, state State) State {
	if previous.State != Done {
		return Pending
	}
	return state
}

// Switchover returns a step for each member, if the members with the given IDs are to be the only voters.
func Switchover(s *wire.Cluster, to []string) []Step {
	var promote, demote []Step
	for i := range s.Members {
		m := &s.Members[i]
		if m.Now == nil {
			continue
		}
		step := Step{ID: m.ID, Detail: m.Now.Reason}
		if slices.Contains(to, m.ID) {
			step.Name, step.State = nameOf(m)+" becomes a voter", stateOf(!m.Standby && m.Now.Voter, Pending)
			promote = append(promote, step)
		} else {
			step.Name, step.State = nameOf(m)+" becomes a standby", stateOf(m.Standby && !m.Now.Voter, Pending)
			demote = append(demote, step)
		}
	}
	return append(promote, demote...)
}

// SwitchoverWarning returns a warning if the cluster tolerates fewer node failures after a switchover, or else "".
func SwitchoverWarning(s *wire.Cluster, to []string) string {
	var voters, chosen int
	for id, m := range Members(s) {
		if !m.Standby {
			voters++
		}
		if slices.Contains(to, id) {
			chosen++
		}
	}
	before, next := (voters-1)/2, (chosen-1)/2
	if next >= before {
		return ""
	}
	return fmt.Sprintf("The number of node failures that the cluster tolerates drops from %d to %d, because only the "+
		"chosen nodes remain voters.", before, next)
}

// Recovery holds the steps that recover the writes in a backup, or give them up.
type Recovery struct {
	Rehearse, Decide Step
	Request          *wire.ClusterRequest // the restore or dismissal that awaits a second operator, if any
}

// Recover returns the progress of recovering the writes in a backup.
func Recover(b *wire.Backup, requests []wire.ClusterRequest) Recovery {
	r := Recovery{
		Rehearse: Step{ID: b.ID, Name: "Rehearse the restore, read its plan and choose keys"},
		Decide:   Step{ID: b.ID, Name: "Restore or dismiss the backup"},
		Request:  PendingDecision(b.ID, requests),
	}
	r.Rehearse.State = stateOf(b.RehearsedAt != "" || !b.Held, Ready)
	if b.Held && b.Problem+b.RehearsalFailed != "" {
		r.Rehearse.State, r.Rehearse.Detail = Failed, cmp.Or(b.Problem, b.RehearsalFailed)
	}
	r.Decide.State = after(r.Rehearse, stateOf(!b.Held, Ready))
	if r.Request != nil {
		r.Decide.State = Waiting
		r.Decide.Detail = "the " + r.Request.Kind + " that " + r.Request.Requester + " requested needs a second approver"
	}
	return r
}

// PendingDecision returns the restore or dismissal of a backup that awaits a second operator, or nil.
func PendingDecision(backup string, requests []wire.ClusterRequest) *wire.ClusterRequest {
	for i := range requests {
		if r := &requests[i]; r.Resource == backup && (r.Kind == "restore" || r.Kind == "dismissal") {
			return r
		}
	}
	return nil
}
