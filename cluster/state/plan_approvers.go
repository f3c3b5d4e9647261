package state

import (
	"slices"
	"strings"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// The state machine revokes a recorded approver whom a restore disqualifies or gives a credential; see revokeApprovers.
// This file leaves out the writes that would cause that although nobody revoked anything, and reports the rest.

// approvedBy reports whether a user has approved this restore.
func (p *planner) approvedBy(u *entity.User) bool { return slices.Contains(p.ApprovedBy, u.ID) }

// sparesUser reports whether a rollback that would restrict a user leaves them alone, and notes that in the plan.
func (p *planner) sparesUser(u *entity.User) bool {
	if !p.approvedBy(u) {
		return false
	}

	p.highlight(&p.plan.Kept, entity.PlanRepeat, tablesByName[tableUsers], u,
		"is not rolled back, because the user is an approver of this restore")
	return true
}

// spareLogins undoes the part of a tenant's rollback that would keep an approver of this restore from logging in.
func (p *planner) spareLogins(current, next *entity.Tenant, settings *entity.Settings) {
	spared := false
	providers := current.EffectiveSettings().AllowedProviders

	for _, id := range p.ApprovedBy {
		u := userOf(p.txn, current.ID, id)
		if u == nil {
			continue
		}

		if current.Status == entity.Enabled && next.Status != entity.Enabled {
			next.Status = entity.Enabled
			spared = true
		}
		if u.Issuer != "" && len(without(providers, settings.AllowedProviders)) > 0 {
			settings.AllowedProviders = providers
			spared = true
		}
	}

	if spared {
		p.highlight(&p.plan.Kept, entity.PlanRepeat, tablesByName[tableTenants], current,
			"keeps allowing logins, because it has an approver of this restore")
	}
}

// keepApproverCredentials takes out of "next" the password and passkeys that a recorded approver set in lost writes.
// Lost removals of passkeys still apply. It does nothing if the approver is revoked anyway.
func (p *planner) keepApproverCredentials(current, next, backup *entity.User) {
	isApprover := p.result.Cluster().Approvers.Has(current.ID) && eligibleApprover(p.txn, current.ID) != nil
	if !isApprover || !gainedCredential(current, next) {
		return
	}
	if next.Password != current.Password && !p.isOwnPasswordChange(current, backup) {
		return
	}

	kept := *next
	kept.CopyPassword(current)
	kept.Rekeyed = current.Rekeyed
	kept.OwnSince = current.OwnSince
	kept.Passkeys = slices.DeleteFunc(slices.Clone(next.Passkeys), func(k entity.Passkey) bool {
		return current.Passkey(k.ID) == nil
	})

	if kept.MayApprove() {
		*next = kept
	}
}

// isOwnPasswordChange reports whether a recorded approver chose the backup's password, with no lost revocation or reset
// before or after that.
func (p *planner) isOwnPasswordChange(current, backup *entity.User) bool {
	here := p.cluster.Cluster().Approvers
	var there entity.Approvers
	if c := p.backup.Cluster(); c != nil && c.Approvers != nil {
		there = *c.Approvers
	}

	revoked := slices.Contains(there.Revoked, current.ID) && !slices.Contains(here.Revoked, current.ID)
	contained := p.laterContainment(current.Contained, backup.Contained) != current.Contained
	if revoked || contained || backup.Password == "" || backup.PasswordBy != "" {
		return false
	}

	// A reset shows in Controls even after the next change, but a second reset by the same user does not. Only OwnSince
	// rules that out, so a password from before protocol version 7 counts as reset again.
	sawAllResets := backup.OwnSince != nil && p.cluster.sawChange(*backup.OwnSince)
	return !slices.ContainsFunc(backup.Controls, func(c entity.Control) bool {
		known := sawAllResets && slices.Contains(current.Controls, c)
		return !c.Made && !known
	})
}

// mergeVouching ends the independence of a successor whose account both states have changed, if the backup's state has
// ended it or may have given the account to someone else.
func (p *planner) mergeVouching(current, next, backup *entity.User) {
	sameHolder := next.Password == current.Password && slices.Equal(next.Controls, current.Controls)
	if backup.VouchedAt == 0 && (p.backup.saw(current.Vouched) || !sameHolder) {
		next.EndVouching()
	}
}

// noteDualControl reports the restore's effect on dual control. It must follow all steps.
func (p *planner) noteDualControl() {
	before := dualControl(p.cluster.txn, p.At)
	if p.emit != nil || !before.Enabled() {
		return
	}

	revokeApprovers(p.txn, currentApprovers(p.cluster.txn), command.RestoreRecords{})
	after := dualControl(p.txn, p.At)

	text := p.describeNewlyAlone(before, after)
	if before.Recorded() {
		p.noteKeptCredentials(after)
		text = p.describeRevoked(before, after)
	}
	p.warn(&p.plan.Changed, tablesByName[tableCluster], after.Cluster, text)
}

// noteKeptCredentials lists what keepApproverCredentials has left out. It compares the result with the backup, so that
// it also finds what an interrupted attempt left out.
func (p *planner) noteKeptCredentials(after entity.DualControl) {
	users := tablesByName[tableUsers]
	for record := range allRecords(p.backup.txn, tableUsers) {
		backup := record.(*entity.User)
		u := p.result.User(backup.ID)
		// The last operator keeps the role even if the backup has removed it.
		isOperator := u != nil && (u.Has(entity.Operator) || backup.Has(entity.Operator))
		if !isOperator {
			continue
		}

		if u.Password != backup.Password && p.rekeyOrder(u.Tenant, u.ID, u.Rekeyed, backup.Rekeyed) == backupNewer {
			p.highlight(&p.plan.Skipped, entity.PlanRepeat, users, u, "keeps the current password, because restoring "+
				"the newer one would revoke an approver; the user must change it again with 'cryptoserve passwd'")
		}

		isLost := func(k entity.Passkey) bool { return u.Passkey(k.ID) == nil && !p.cluster.saw(k.Born) }
		if after.IsApprover(u) && slices.ContainsFunc(backup.Passkeys, isLost) {
			p.highlight(&p.plan.Skipped, entity.PlanRepeat, users, u, "does not get a lost passkey, because restoring "+
				"it would revoke an approver; the user must add it again")
		}
	}
}

// describeRevoked names the recorded approvers who are revoked and those who remain. It returns "" if all remain.
func (p *planner) describeRevoked(before, after entity.DualControl) string {
	revoked := slices.DeleteFunc(before.Approvers(), after.IsApprover)
	if len(revoked) == 0 {
		return ""
	}

	text := "loses these dual control approvers: " + p.userNames(revoked) + "; "
	switch left := after.Approvers(); len(left) {
	case 0:
		text += "none remains, so joins and restores, including an undo, need an access recovery and must wait a day"
	case 1:
		text += "only " + p.userNames(left) + " remains, so joins and restores, including an undo, must wait a day " +
			"unless you add an approver first"
	default:
		text += "these remain: " + p.userNames(left)
	}

	couldApprove := func(u *entity.User) bool { return !p.approvedBy(u) }
	if p.RollBack && slices.ContainsFunc(revoked, couldApprove) {
		text += "; approving the restore spares a user from the rollback, but not from a lost revocation"
	}
	return text
}

// describeNewlyAlone names the operators who no longer need a second approver. It returns "" if there are none.
func (p *planner) describeNewlyAlone(before, after entity.DualControl) string {
	alone := slices.DeleteFunc(after.ActingAlone(), func(u *entity.User) bool {
		then := p.cluster.User(u.ID)
		return !slices.Contains(before.Operators, then) || before.Satisfied(nil, then)
	})
	if len(alone) == 0 {
		return ""
	}
	return "loses dual control, because no second approver remains for these operators: " + p.userNames(alone)
}

// userNames lists users for a plan's text, which is a format. Like the cluster status, it gives the ID of a user whose
// name is withheld.
func (p *planner) userNames(users []*entity.User) string {
	names := make([]string, 0, len(users))
	for _, u := range users {
		if p.source.names.hides(u.Tenant) {
			names = append(names, u.ID)
		} else {
			names = append(names, u.Name)
		}
	}

	slices.Sort(names)
	return strings.ReplaceAll(strings.Join(names, ", "), "%", "%%")
}
