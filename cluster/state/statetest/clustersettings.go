package statetest

import (
	"fmt"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// NewClusterSettings returns a revision of the cluster settings that a user stores at time 100.
func NewClusterSettings(revision uint64, by string) command.SetClusterSettings {
	return command.SetClusterSettings{Settings: entity.ClusterSettings{
		Revision: revision, Values: fmt.Appendf(nil, `{"limits.streams":%d}`, revision), Secrets: Fill(70, 1),
		ChangedBy: by, ChangedAt: 100,
	}}
}

// SettingsRequestOne is the ID of the request that NewSettingsRequest returns.
const SettingsRequestOne = "settings_0000000000000001"

// NewSettingsRequest is like NewClusterSettings for a user who needs a second approver.
func NewSettingsRequest(revision uint64, by *entity.User) command.RequestClusterSettings {
	return command.RequestClusterSettings{Request: entity.SettingsRequest{
		ID: SettingsRequestOne, Settings: NewClusterSettings(revision, by.ID).Settings, UserRevision: by.Revision,
		ExpiresAt: ExpiryTime,
	}}
}
