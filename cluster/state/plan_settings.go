package state

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/stamp"
)

// The cluster settings are one record, but each of their parts has its own stamp. A site that has changed its proxies can
// thereby take another site's removal of a login provider, and keep the proxies.

var errCannotMergeSettings = errors.New("cluster: RestoreOptions.MergeSettings is required")

func clusterSettingsPlan() restorePlan[entity.ClusterSettings] {
	return restorePlan[entity.ClusterSettings]{
		// Both come last, because they depend on the restored operators.
		lost: func(p *planner, backup *entity.ClusterSettings) {
			p.last = append(p.last, func() { p.mergeSettings(nil, backup) })
		},
		both: func(p *planner, current, backup *entity.ClusterSettings, _ order) {
			p.last = append(p.last, func() { p.mergeSettings(current, backup) })
		},
	}
}

// mergeSettings applies the changes that only the backup has seen. current may be nil.
func (p *planner) mergeSettings(current, backup *entity.ClusterSettings) {
	t := tablesByName[tableClusterSettings]
	stamps := partStamps(current)
	lost := entity.LostSettings{
		Current:    current,
		Backup:     backup,
		Parts:      map[string]bool{},
		Operators:  operators(p.txn),
		Distrusted: p.containedHere(backup.ChangedBy),
		Tenant:     func(id string) *entity.Tenant { return p.result.Tenant(id).Record() },
	}

	for _, part := range backup.Parts {
		here, changed := stamps[part.Name]
		o := p.cluster.orderOf(here, part.Changed)

		// A part that an earlier restore has left out can come back with the rest of its list.
		distrusted := slices.ContainsFunc(backup.Origin(part.Name).Users, p.containedHere)
		if distrusted {
			lost.DistrustedParts = append(lost.DistrustedParts, part.Name)
		}
		if current != nil && !o.lostChanges() {
			continue
		}

		lost.Distrusted = lost.Distrusted || distrusted
		changedOnBothSides := changed && o == diverged
		lost.Parts[part.Name] = changedOnBothSides
		stamps[part.Name] = part.Changed
		if changedOnBothSides {
			stamps[part.Name] = p.now
		}
	}

	switch {
	case p.err != nil:
	case len(lost.Parts) > 0 && p.MergeSettings == nil:
		p.err = errCannotMergeSettings
	case len(lost.Parts) > 0:
		p.applyLostSettings(lost, stamps)
	case current == nil:
		p.add(tableClusterSettings, backup)
	case p.restoreSettingsSecrets(lost):
	case !bytes.Equal(current.Values, backup.Values):
		p.note(&p.plan.Kept, t, current, "differs from the backup and is kept")
	}
}

// restoreSettingsSecrets takes the backup's copy of the secrets that the cluster can no longer decrypt, and reports
// whether there are any.
func (p *planner) restoreSettingsSecrets(lost entity.LostSettings) bool {
	sameForm := bytes.Equal(lost.Current.Secrets, lost.Backup.Secrets)
	if sameForm || p.MergeSettings == nil {
		return false
	}

	merged, err := p.MergeSettings(lost)
	if err != nil {
		p.err = err
		return false
	}
	if len(merged.Applied) == 0 {
		return false
	}

	p.plan.RepairsKeys = true
	next := withPartStamps(merged.Settings, partStamps(lost.Current))
	return p.change(listOfParts(merged.Applied), write{tablesByName[tableClusterSettings], lost.Current, next})
}

// listOfParts returns a text for the plan, which treats it as a format.
func listOfParts(parts []string) string {
	return strings.ReplaceAll(strings.Join(parts, ", "), "%", "%%")
}

func (p *planner) applyLostSettings(lost entity.LostSettings, stamps map[string]stamp.Stamp) {
	merged, err := p.MergeSettings(lost)
	if err != nil {
		p.err = err
		return
	}

	if merged.LogsOut != nil { // first, because a repeated restore no longer finds a change that it has applied
		p.logOut(merged.LogsOut)
	}

	t := tablesByName[tableClusterSettings]
	next := withPartStamps(merged.Settings, stamps)
	switch {
	case lost.Current == nil:
		p.addAs(listOfParts(merged.Applied), p.adding(tableClusterSettings, next))
	case len(merged.Applied) == 0:
		p.amend(tableClusterSettings, lost.Current, next)
	default:
		p.change(listOfParts(merged.Applied), write{t, lost.Current, next})
	}

	if merged.LocksOut {
		p.warn(&p.plan.Skipped, t, next, "leaves no operator a way to log in; set sign_in as the backup's nodes had it "+
			"before the restore, or see runbooks/locked-out.md after it")
	}
	if len(merged.NeedConsent) > 0 {
		p.warn(&p.plan.Skipped, t, next, "has login providers that differ from the backup's, and admit only owners "+
			"until their restored tenant consents (see operate/sso.md): "+listOfParts(merged.NeedConsent))
	}
	if len(merged.Omitted) > 0 {
		p.note(&p.plan.Skipped, t, next, "differs from lost changes; review and repeat them: "+listOfParts(merged.Omitted))
	}
}

// logOut revokes the sessions, registrations and pending items of the selected users.
func (p *planner) logOut(selects func(*entity.User) bool) {
	*p.loggedOut = append(*p.loggedOut, selects)
	p.endRegistrations(func(id string) bool {
		u := p.result.User(id)
		return u != nil && selects(u)
	})

	for _, u := range all[entity.User](p.txn, tableUsers, indexID) {
		if !selects(u) {
			continue
		}

		for _, s := range all[entity.Session](p.txn, tableSessions, indexOwner, u.ID) {
			w := write{table: tablesByName[tableSessions], old: s}
			if p.step(w) {
				p.noteChange(w, "is revoked, because a lost change removed or narrowed the user's login provider")
			}
		}

		next := *u
		next.Revision++ // revokes the pending items; see afterUserReplaced
		p.amend(tableUsers, u, &next)
	}
}
