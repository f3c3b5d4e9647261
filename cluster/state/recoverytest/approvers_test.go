package recoverytest

import (
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// This file models recorded approvers: a restore revokes one only for a cause, hands over no account, and says so.

// accountEvents holds events by the ID of a user or tenant.
type accountEvents struct {
	changes   map[string][]int
	resets    map[string][]int // another user set the password
	dismissed map[string][]int // the user was contained, deleted, or revoked as an approver
}

func newAccountEvents() accountEvents {
	return accountEvents{changes: map[string][]int{}, resets: map[string][]int{}, dismissed: map[string][]int{}}
}

func (a accountEvents) observe(c command.Command, changes memdb.Changes, event int) {
	for _, change := range changes {
		switch r := change.Before.(type) {
		case *entity.User:
			a.changes[r.ID] = append(a.changes[r.ID], event)
		case *entity.Tenant:
			a.changes[r.ID] = append(a.changes[r.ID], event)
		case *entity.Cluster:
			a.observeRevocations(r, change.After.(*entity.Cluster), event)
		}
	}

	switch c := c.(type) {
	case command.SetPassword:
		if c.By != "" {
			a.resets[c.User] = append(a.resets[c.User], event)
		}
	case command.ContainUser:
		a.dismissed[c.User] = append(a.dismissed[c.User], event)
	case command.DeleteUser:
		a.dismissed[c.User] = append(a.dismissed[c.User], event)
	}
}

func (a accountEvents) observeRevocations(before, after *entity.Cluster, event int) {
	for _, id := range approverIDs(before) {
		if now := after.Approvers; now != nil && !now.Has(id) && slices.Contains(now.Revoked, id) {
			a.dismissed[id] = append(a.dismissed[id], event)
		}
	}
}

func approverIDs(c *entity.Cluster) []string {
	if c.Approvers == nil {
		return nil
	}
	return c.Approvers.Users
}

// approversOfRestore returns the users who approve a restore on a site.
func approversOfRestore(s *site) []string {
	ids := approverIDs(s.view().Cluster())
	return ids[:min(len(ids), 2)]
}

// recordApprovers tries to record every user who qualifies. Random commands would rarely do that before a restore.
func (w *world) recordApprovers(s *site) {
	consenting := approversOfRestore(s)
	if len(consenting) == 0 {
		consenting = []string{""} // as in initial setup
	}

	for _, by := range consenting {
		w.try(s, func(g *gen) command.Command {
			c := command.ChangeApprovers{By: by, At: g.now}
			for _, u := range list(g, "users", (*entity.User).MayApprove) {
				c.Change.Add = append(c.Change.Add, u.ID)
			}
			return c
		})
	}
}

// approverCommands are on every run's menu: a new user, an operator's own password change, and a reset.
var approverCommands = []generator{
	createUser,
	func(g *gen) command.Command {
		u := pick(g, "users", (*entity.User).MayApprove)
		return command.SetPassword{Tenant: u.Tenant, User: u.ID, Password: g.id("password")}
	},
	func(g *gen) command.Command {
		u := g.user()
		by := g.userOf(u.Tenant)
		g.require(by != u.ID && !g.site.view().Cluster().Approvers.Has(u.ID))
		return command.SetPassword{Tenant: u.Tenant, User: u.ID, Password: g.id("password"), By: by}
	},
}

// checkApprovers checks what a restore, or a part of it, has done to each recorded approver.
func (r *restoration) checkApprovers(before, after *facts, knew knowledge, event int) {
	for _, id := range approverIDs(before.Cluster()) {
		if !after.Cluster().Approvers.Has(id) {
			r.checkCauseOfRevocation(before.User(id), after, knew)
			if revokedWithLastOperators(before, after, id) {
				r.allowKeptPassword(after.User(id), knew, event)
			}
			continue
		}

		for _, what := range after.bySubject[id].permits {
			if p := (permit{id, what}); strings.HasPrefix(what, accepts) && !before.permits[p] {
				r.failf("an approver got a credential from the backup: %v", p)
			}
		}
		r.allowKeptPassword(after.User(id), knew, event)
	}

	r.accounts.observeRevocations(before.Cluster(), after.Cluster(), event)
	for _, d := range before.subjects {
		switch d.record.(type) {
		case *entity.User, *entity.Tenant:
			if now := after.bySubject[d.subject]; now == nil || now.record != d.record {
				r.accounts.changes[d.subject] = append(r.accounts.changes[d.subject], event)
			}
		}
	}
}

// anyLost reports whether the backup may have one of the events, although the site did not know it or cannot tell.
func (r *restoration) anyLost(events []int, knew knowledge) bool {
	return slices.ContainsFunc(events, func(event int) bool {
		return r.backup.maybe.has(event) && (!knew.sure.has(event) || r.unstamped.has(event))
	})
}

func qualifies(f *facts, id string) bool {
	u := f.User(id)
	return u != nil && u.MayApprove() && f.permits[permit{u.Tenant, "is enabled"}]
}

// revokedWithLastOperators reports whether a restore has revoked an approver only by disabling the tenant that had the
// last operators. That waits until another operator is restored, so the user was still an approver when it was planned.
func revokedWithLastOperators(before, after *facts, id string) bool {
	u := after.User(id)
	if u == nil || !u.MayApprove() || qualifies(after, id) {
		return false
	}

	return !slices.ContainsFunc(recordsOf[entity.User](before), func(other *entity.User) bool {
		return other.Tenant != u.Tenant && qualifies(before, other.ID)
	})
}

func (r *restoration) checkCauseOfRevocation(u *entity.User, after *facts, knew knowledge) {
	if anyIn(slices.Concat(r.accounts.resets[u.ID], r.accounts.dismissed[u.ID]), r.backup.maybe) {
		if r.anyLost(r.accounts.changes[u.ID], knew) || r.backup.restored > 0 {
			return // the backup's credentials may be another person's
		}
	}
	if qualifies(after, u.ID) {
		r.failf("approver %s was revoked for changing their own credentials", u.ID)
	}

	rolledBack := r.options.RollBack && !slices.Contains(r.options.ApprovedBy, u.ID)
	changes := slices.Concat(r.accounts.changes[u.ID], r.accounts.changes[u.Tenant],
		r.granted[permit{u.ID, exists}], r.granted[permit{u.Tenant, exists}])
	restricted := r.anyLost(changes, knew) || r.mayHaveDeleted(u.ID, r.backup.knowledge)
	if !rolledBack && !restricted {
		r.failf("approver %s was revoked, although the backup has no lost change of the account", u.ID)
	}
}

// allowKeptPassword is invariant 16's exception: an approver's password survives their own lost change of it.
func (r *restoration) allowKeptPassword(u *entity.User, knew knowledge, event int) {
	then := r.backup.facts.User(u.ID)
	if then == nil || then.Password == "" || then.PasswordBy != "" {
		return
	}

	isLost := func(reset int) bool { return r.backup.maybe.has(reset) && !knew.sure.has(reset) }
	if slices.ContainsFunc(r.accounts.resets[u.ID], isLost) {
		return
	}

	p := permit{u.ID, accepts + strings.TrimRight(u.Password, "+")}
	if r.backup.facts.permits[p] || !anyIn(r.revoked[p], r.backup.maybe) {
		return
	}

	unlisted := !r.reports("keeps the current password") && !anyIn(r.revoked[p], r.unstamped)
	if r.stillRevoked(p, r.site.knowledge) && unlisted {
		r.failf("the plan does not tell approver %s to change their password again", u.ID)
	}
	r.granted[p] = append(r.granted[p], event)
}

// checkPlannedApprovers checks that the rehearsal named exactly the approvers whom the restore revoked.
func (r *restoration) checkPlannedApprovers(before, after *facts) {
	var revoked []string
	for _, id := range approverIDs(before.Cluster()) {
		if !after.Cluster().Approvers.Has(id) {
			revoked = append(revoked, before.User(id).Name)
		}
	}
	slices.Sort(revoked)

	_, rest, _ := strings.Cut(strings.Join(r.plan.Changed.Lines, "\n"), "loses these dual control approvers: ")
	if named, _, _ := strings.Cut(rest, ";"); named != strings.Join(revoked, ", ") {
		r.failf("the restore revoked the approvers %q, but the plan named %q", revoked, named)
	}
}
