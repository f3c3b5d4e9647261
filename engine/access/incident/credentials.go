package incident

import (
	"slices"

	"cryptoserve/engine/record/credential"
)

// addCredentials lists each credential of a report as revoked or remaining, and the steps to replace the revoked ones.
func (p *Plan) addCredentials(report []credential.Group) {
	for _, g := range report {
		if g.Verdict != credential.Revoked {
			p.Unchanged = append(p.Unchanged, listItem(g.Description(), g.Labels, g.Kind.Revoke)...)
			continue
		}
		p.Revoked = append(p.Revoked, listItem(g.Description(), g.Labels, "")...)
		if g.Kind.Replace != "" {
			p.FollowUps = append(p.FollowUps, listItem("replace these "+g.Kind.Name+" if legitimate clients used them "+
				"and are no longer compromised", slices.Clone(g.Labels), g.Kind.Replace)...)
		}
	}
}
