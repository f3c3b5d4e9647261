package console

import (
	"slices"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/userfile"
)

const deletionWarning = "This change can delete data permanently."

// deletesData reports whether a change may shorten audit.keep, the only cluster setting that deletes data. Like the
// node when it asks for confirmation, it does not rely on a period that is not in the cluster settings.
func deletesData(c wire.SettingChange) bool {
	if c.Field != "audit.keep" {
		return false
	}

	before := retentionPeriod(c.Before)
	after := retentionPeriod(c.After)
	shorter := after > 0 && (before == 0 || after < before)
	return shorter || c.After == ""
}

// retentionPeriod returns the duration in a JSON value, or else 0, which keeps all records.
func retentionPeriod(value string) time.Duration {
	period, _ := userfile.Duration(strings.Trim(value, `"`))
	return period
}

// pendingSettingsDelete implements operation.deletes for the change that awaits approval.
func pendingSettingsDelete(v *request, _ string, _ *formValues) bool {
	s, err := v.api.ClusterSettings(v.ctx)
	return err == nil && s.Request != nil && slices.ContainsFunc(s.Request.Changes, deletesData)
}

// adoptedSettingsDelete implements operation.deletes for adopting a node's settings.
func adoptedSettingsDelete(v *request, node string, _ *formValues) bool {
	plan, err := v.api.AdoptClusterSettings(v.ctx, wire.AdoptClusterSettingsRequest{Node: node, DryRun: true})
	return err == nil && slices.ContainsFunc(plan.Changes, deletesData)
}

// editedSettingsDelete implements operation.deletes for the YAML form.
func editedSettingsDelete(v *request, _ string, input *formValues) bool {
	if input == nil {
		return false
	}

	next, err := parseSettings(input.Get(settingsField))
	if err != nil {
		return false
	}
	s, err := v.api.ClusterSettings(v.ctx)
	if err != nil {
		return false
	}

	changes := clustersettings.Values(s.Values).Diff(next)
	return slices.ContainsFunc(changes, func(c clustersettings.FieldChange) bool { return deletesData(wire.SettingChange(c)) })
}
