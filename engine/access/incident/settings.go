package incident

import (
	"slices"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// settingsItems lists the cluster settings that u has changed, and for an operator those whose author is unknown. A
// login provider, sink or backup target outlasts its author's account. The record may be nil.
func settingsItems(record *entity.ClusterSettings, u *entity.User) []Item {
	if record == nil {
		return nil
	}
	values, _ := clustersettings.Decode(record.Values) // the nodes cannot use such values either
	var own, unknown []string
	for _, part := range values.NamedParts() {
		switch authors := record.Origin(part).Users; {
		case slices.Contains(authors, u.ID):
			own = append(own, part)
		case len(authors) == 0 && (u.Has(entity.Operator) || record.ChangedBy == u.ID):
			unknown = append(unknown, part)
		}
	}
	const review, show = "have an operator review these cluster settings, ", "cryptoserve cluster settings show"
	return slices.Concat(
		listItem(review+"which this user set; they stay in effect, and can admit the user or send them data", own, show),
		listItem(review+"whose author is not recorded", unknown, show),
	)
}
