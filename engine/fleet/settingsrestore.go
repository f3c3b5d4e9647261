package fleet

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/directory"
)

// mergeSettings implements directory.RestoreOptions.MergeSettings.
func (f *Fleet) mergeSettings(ctx context.Context, in directory.LostSettings) (out directory.MergedSettings, err error) {
	current, err := OpenSettings(ctx, f.config.HSM, in.Current)
	if err != nil {
		return out, err
	}
	backup, err := OpenSettings(ctx, f.config.HSM, in.Backup)
	if err != nil {
		return out, err
	}
	next := current.Restrict(backup, in.Parts)
	if slices.Contains(current.Changed(next), keyProviders) {
		if err := f.checkRestoredProviders(ctx, current, next[keyProviders], in); err != nil {
			return out, err
		}
	}
	remaining := next.ChangedParts(nil)
	for _, part := range withoutLists(current.ChangedParts(next)) {
		if slices.Contains(remaining, part) {
			out.Applied = append(out.Applied, "takes the backup's "+part)
		} else {
			out.Applied = append(out.Applied, "removes "+part)
		}
	}
	out.Omitted = omittedParts(next, backup, in.Parts)
	if out.Settings = in.Current; len(out.Applied) > 0 || in.Current == nil {
		out.Settings, err = f.sealSettings(ctx, in.Current, current, next)
	}
	return out, err
}

// checkRestoredProviders rejects a restore after which no operator could log in. Keeping the current providers instead
// would revive the access that the backup's state has removed. No other setting that a restore changes affects logins.
func (f *Fleet) checkRestoredProviders(
	ctx context.Context, current clustersettings.Values, providers any, in directory.LostSettings,
) error {
	const problem = "the restore would apply the backup's changes to " + keyProviders
	logsIn := func(u *directory.User) bool {
		u = f.withoutBlockedPassword(current, u)
		return !u.Service && (u.Password != "" || u.Issuer != "" && providerOf(providers, in.Tenant(u.Tenant), u) != nil)
	}
	external := func(u *directory.User) bool { return u.Issuer != "" }
	if slices.ContainsFunc(in.Operators, external) && !slices.ContainsFunc(in.Operators, logsIn) {
		return fault.New(fault.Conflict, opBackup, problem+", after which no operator could log in; first enable an "+
			"operator who has a password or uses a provider that the backup keeps, or add the backup's providers")
	}
	if f.config.Settings == nil {
		return errClusterUnavailable
	}
	next := clustersettings.Values{}
	maps.Copy(next, current)
	next[keyProviders] = providers
	_, err := f.config.Settings.CheckSettings(ctx, f.config.NodeID, next)
	if e, ok := errors.AsType[*fault.Error](err); ok && len(e.Fields) > 0 { // a node drops an invalid list whole
		return fault.New(fault.Conflict, opBackup, problem+", but then "+e.Fields[0].Name+" "+e.Fields[0].Detail+
			"; first correct that with 'cryptoserve cluster settings set'")
	}
	return err
}

// omittedParts returns the lost parts in which the result differs from the backup. A list stands for elements without a
// lost change of their own, which the backup may have removed from a node's initial setup.
func omittedParts(next, backup clustersettings.Values, lost map[string]bool) (parts []string) {
	for _, part := range withoutLists(next.ChangedParts(backup)) {
		if list, ok := next[part].([]any); ok && len(list) == 0 && backup[part] == nil {
			continue
		}
		if _, ok := lost[part]; !ok {
			part, _, _ = strings.Cut(part, "[")
		}
		if _, ok := lost[part]; ok && !slices.Contains(parts, part) {
			parts = append(parts, part)
		}
	}
	return parts
}

// withoutLists removes each list whose entries follow it in the sorted parts.
func withoutLists(parts []string) (rest []string) {
	for i, part := range parts {
		if i+1 == len(parts) || !strings.HasPrefix(parts[i+1], part+"[") {
			rest = append(rest, part)
		}
	}
	return rest
}
