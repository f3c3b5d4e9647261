package fleet

import (
	"context"

	"cryptoserve/engine/record/clustersettings"
)

// SettingsNodes asks a member, which may be this node, about the cluster settings. If the member rejects a setting, the
// error is a fault.BadField that names it. Any other error means that the member did not respond.
type SettingsNodes interface {
	// CheckSettings tests whether a member could run with the proposed settings, which contain their secrets. It
	// changes nothing.
	CheckSettings(ctx context.Context, node string, proposed clustersettings.Values) (clustersettings.Check, error)
	// ExportSettings returns the replicated keys that a member's own configuration sets.
	ExportSettings(ctx context.Context, node string) (clustersettings.Export, error)
}
