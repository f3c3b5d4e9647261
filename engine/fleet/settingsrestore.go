package fleet

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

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
	next := restrictKeepingAnOperator(current, backup, in)
	if in.Current == nil { // the cluster takes everything but providers that would lock out its operators
		spared := next[keyProviders] == nil && slices.ContainsFunc(in.Operators, func(u *directory.User) bool { return u.Issuer != "" })
		if next = maps.Clone(backup); spared {
			delete(next, keyProviders)
		}
	}
	keepLogins(current, next, in, f.base.RelyingParty())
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

// keepLogins removes the newly set keys from next that an operator's change could not set either: a console URL that
// invalidates required passkeys, and a FIPS mode under which no operator can log in. relyingParty is the one in effect. A
// node without one needs the URL for passkeys and single sign-on.
func keepLogins(current, next clustersettings.Values, in directory.LostSettings, relyingParty string) {
	p := &settingsProposal{before: current, next: next, keys: current.Changed(next)}
	p.Nodes = []NodeCheck{{}} // assume that no node overrides them
	losesPasskey := func(u *directory.User) bool {
		t := in.Tenant(u.Tenant)
		return u.HasPasskeyFor(relyingParty) && u.Active() && t.Status == directory.Enabled && p.invalidatesPasskeys(t, u)
	}
	if relyingParty != "" && slices.ContainsFunc(in.Users, losesPasskey) {
		delete(next, keyBaseURL)
	}
	p.keys = slices.DeleteFunc(p.keys, func(key string) bool { return key == keyBaseURL }) // decided above
	logsIn := func(u *directory.User) bool {
		return !u.Service && u.HasCredential() && p.lockout(in.Tenant(u.Tenant), u) == nil
	}
	if _, restricts := p.fipsPolicy(); restricts && !slices.ContainsFunc(in.Operators, logsIn) {
		delete(next, keyFIPSMode)
		delete(next, keyValidatedOnly)
	}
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

// restrictKeepingAnOperator applies the lost restrictions, but spares one login provider if no operator could log in
// without it.
func restrictKeepingAnOperator(current, backup clustersettings.Values, in directory.LostSettings) clustersettings.Values {
	next, spared := current.Restrict(backup, in.Parts), keyProviders // if that is unset, the provider is from initial setup
	for _, u := range in.Operators {
		tenant := in.Tenant(u.Tenant)
		if u.Password != "" || u.Issuer != "" && providerOf(next[keyProviders], tenant, u) != nil {
			return next
		}
		if entry := providerOf(current[keyProviders], tenant, u); u.Issuer != "" && entry != nil {
			spared = clustersettings.Part(keyProviders, fmt.Sprint(entry["name"]))
		}
	}
	lost := maps.Clone(in.Parts)
	delete(lost, spared)
	return current.Restrict(backup, lost)
}
