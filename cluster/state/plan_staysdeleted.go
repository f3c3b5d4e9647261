package state

import (
	"slices"
	"strings"

	"cryptoserve/engine/record/entity"
)

// This file reports what a backup has, but a restore does not bring back because the cluster has deleted it.

const remainsDeleted = "remains deleted"

func (p *planner) noteDeleted(t *table, record any, text string) {
	p.report(&p.plan.Kept, entity.PlanDeleted, t, record, text)
}

// noteDeletedParts reports the deletions that leave a record in place. The result is the record after the restore.
func (p *planner) noteDeletedParts(t *table, result, backup any, o order) {
	switch now := result.(type) {
	case *entity.Secret:
		if now.Removed && !backup.(*entity.Secret).Removed {
			p.noteDeleted(t, now, remainsDeleted)
		}
	case *entity.SecretVersion:
		if isDeletedVersion(now) && !isDeletedVersion(backup.(*entity.SecretVersion)) {
			p.noteDeleted(t, now, remainsDeleted)
		}
	case *entity.Application:
		if !o.lostChanges() { // otherwise, a missing grant may be a lost write, which noteLostHalf reports
			p.noteDeletedGrants(t, now, backup.(*entity.Application))
		}
	}
}

func isDeletedVersion(v *entity.SecretVersion) bool { return v.DeletedAt != 0 || v.DestroyAt != 0 }

func (p *planner) noteDeletedGrants(t *table, now, backup *entity.Application) {
	remaining := grantPatterns(now)

	var deleted []string
	for _, pattern := range grantPatterns(backup) {
		if !slices.Contains(remaining, pattern) {
			deleted = append(deleted, p.mention(now.Tenant, pattern))
		}
	}

	if len(deleted) > 0 {
		p.noteDeleted(t, now, "does not get these deleted grants back: "+strings.Join(deleted, ", "))
	}
}

func grantPatterns(a *entity.Application) (patterns []string) {
	for i := range a.Grants {
		patterns = append(patterns, a.Grants[i].Context)
	}
	for _, g := range a.PrefixGrants {
		patterns = append(patterns, g.Pattern())
	}
	for _, g := range a.SecretGrants {
		patterns = append(patterns, g.Pattern())
	}
	for _, g := range a.SigningGrants {
		patterns = append(patterns, g.Pattern())
	}
	return patterns
}
