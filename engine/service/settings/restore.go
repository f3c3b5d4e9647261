package settings

import (
	"context"
	"errors"
	"slices"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// MergeSettings implements entity.RestoreOptions.MergeSettings for the user who restores, which is nil for the appliance.
func (s *Service) MergeSettings(
	ctx context.Context, by *entity.User, in entity.LostSettings,
) (out entity.MergedSettings, err error) {
	current, backup, recovered, err := s.readBoth(ctx, in)
	if err != nil {
		return out, err
	}
	for _, field := range recovered {
		out.Applied = append(out.Applied, "recovers the secret "+field)
	}

	if len(in.Parts) == 0 {
		return s.onlyRecovered(ctx, in.Current, current, out.Applied)
	}

	next := withoutNewLosses(current, current.Recover(backup, in.Parts))
	restricted := withoutNewLosses(current, current.Restrict(backup, in.Parts))
	s.omitUnauthorized(by, in, restricted, next)
	if in.Distrusted || s.rejects(ctx, next) {
		next = restricted
	}
	s.removeUntrustedEntries(by, in, current, next)
	// Without a base URL, required passkeys are not enforced and nodes reject single sign-on.
	_, lostURL := in.Parts[keyBaseURL]
	if (lostURL || slices.Contains(current.Changed(next), keyProviders)) &&
		current[keyBaseURL] == nil && backup[keyBaseURL] != nil && s.base.RelyingParty() == "" {
		next[keyBaseURL] = backup[keyBaseURL]
	}
	out.LocksOut = s.locksOutOperators(ctx, next, in)
	out.LogsOut = s.lostLogouts(ctx, in, current, next)
	remaining := next.ChangedParts(nil)
	for _, part := range withoutLists(current.ChangedParts(next)) {
		switch {
		case slices.Contains(backup.LostSecrets(), part):
			out.Applied = append(out.Applied, "revokes "+part)
		case slices.Contains(remaining, part):
			out.Applied = append(out.Applied, "takes the backup's "+part)
		default:
			out.Applied = append(out.Applied, "removes "+part)
		}
	}
	out.Omitted = omittedParts(next, backup, in.Parts)
	if out.Settings = in.Current; len(out.Applied) > 0 || in.Current == nil {
		if out.Settings, err = s.sealSettings(ctx, in.Current, current, next); err != nil {
			return out, err
		}
		// A provider comes back with its need for consent.
		out.Settings.Origins = nextOrigins(in.Current, current, next,
			func(o entity.SettingOrigin) entity.SettingOrigin { return in.Backup.Origin(o.Part) })
	}
	out.Settings, out.NeedConsent = restoreConsent(s.store.View(), in, out.Settings, next, backup)
	return out, nil
}

// restoreConsent returns a copy of merged, whose values are next. If the restore gives the name of a login provider's
// tenant to another tenant, the provider takes the backup's consent, or is listed if it differs from the backup's.
func restoreConsent(
	view usecase.View, in entity.LostSettings, merged *entity.ClusterSettings, next, backup clustersettings.Values,
) (_ *entity.ClusterSettings, needConsent []string) {
	result := *merged
	result.Origins = slices.Clone(merged.Origins)
	inBackup := backup.Admissions()
	for _, a := range next.Admissions() {
		i := slices.IndexFunc(result.Origins, func(o entity.SettingOrigin) bool { return o.Part == a.Part })
		switch {
		case i < 0 || !changesTenant(view, in, a.Tenant, result.Origins[i].Admits):
		case !in.Distrusted && slices.Contains(inBackup, a):
			result.Origins[i].Admits = in.Backup.Origin(a.Part).Admits
		default:
			needConsent = append(needConsent, a.Part)
		}
	}
	return &result, needConsent
}

// changesTenant reports whether a provider's entity.SettingOrigin.Admits was decided without the tenant that has the
// given name after the restore.
func changesTenant(view usecase.View, in entity.LostSettings, name, admits string) bool {
	switch admits {
	case "":
		return false
	case entity.AdmitsByConsent:
		current := view.TenantNamed(name)
		if current == nil {
			return true
		}
		admits = current.ID
	}
	t := in.Tenant(admits)
	return t == nil || t.Name != name
}

// mayRepeat reports whether the user who restores, or the author of a lost change, has the roles for its effect. As
// with an approval, the author's roles count while they last. The appliance, which is nil, has all roles.
func mayRepeat(by *entity.User, in entity.LostSettings, e effect) bool {
	author := in.Backup.ChangedBy
	if users := in.Backup.Origin(e.part).Users; len(users) > 0 {
		author = users[len(users)-1]
	}
	may := func(u *entity.User) bool { return checkRoles(u, []effect{e}) == nil }
	return by == nil || author == "" || may(by) ||
		slices.ContainsFunc(in.Operators, func(u *entity.User) bool { return u.ID == author && may(u) })
}

// removeUntrustedEntries removes from next each provider and issuer whose lost change cannot be repeated. The current
// entry does not stay either, because the change may have narrowed it.
func (s *Service) removeUntrustedEntries(by *entity.User, in entity.LostSettings, current, next clustersettings.Values) {
	for _, e := range effectsOf(s.store.View(), current, next, nil) {
		untrusted := in.Distrusted // all that is known about a change before protocol version 6
		if len(in.Backup.Origin(e.part).Users) > 0 {
			untrusted = slices.Contains(in.DistrustedParts, e.part) || !mayRepeat(by, in, e)
		}
		if e.kind == admits && untrusted {
			next.RemoveEntry(e.part)
		}
	}
}

// omitUnauthorized resets each key of next to its restricted value if its lost change cannot be repeated.
func (s *Service) omitUnauthorized(by *entity.User, in entity.LostSettings, restricted, next clustersettings.Values) {
	for _, e := range effectsOf(s.store.View(), restricted, next, nil) {
		if mayRepeat(by, in, e) {
			continue
		}
		key, _, _ := strings.Cut(e.part, "[")
		if next[key] = restricted[key]; next[key] == nil {
			delete(next, key)
		}
	}
}

// rejects reports whether this node finds settings invalid, as a combination of two sites' changes may be.
func (s *Service) rejects(ctx context.Context, next clustersettings.Values) bool {
	if s.config.Nodes == nil {
		return false
	}
	_, err := s.config.Nodes.CheckSettings(ctx, s.nodes.ID, next.Without(next.LostSecrets()))
	return err != nil
}

// locksOutOperators reports whether no operator can log in with the restored login providers. The restore proceeds even
// then: keeping a removed provider would revive access, and root on a node can recover it.
func (s *Service) locksOutOperators(ctx context.Context, next clustersettings.Values, in entity.LostSettings) bool {
	providers := next[keyProviders]
	if providers == nil || s.config.Nodes == nil {
		return false
	}
	check, err := s.config.Nodes.CheckSettings(ctx, s.nodes.ID, next.Without(next.LostSecrets()))
	if e, ok := errors.AsType[*fault.Error](err); ok && len(e.Fields) > 0 && strings.HasPrefix(e.Fields[0].Name, "sign_in.") {
		providers = nil // a node drops an invalid list whole
	}
	return !slices.Contains(check.Overridden, keyProviders) && !slices.ContainsFunc(in.Operators, func(u *entity.User) bool {
		u = s.withoutBlockedPassword(next, u)
		return !u.Service && (u.Password != "" || u.Issuer != "" && providerOf(providers, in.Tenant(u.Tenant), u) != nil)
	})
}

// lostLogouts returns entity.MergedSettings.LogsOut. It also considers the providers of this node's initial setup, which a
// lost list replaces.
func (s *Service) lostLogouts(
	ctx context.Context, in entity.LostSettings, current, next clustersettings.Values,
) func(*entity.User) bool {
	if !slices.Contains(current.Changed(next), keyProviders) {
		return nil
	}

	before := current.Providers()
	if current[keyProviders] == nil && s.config.Nodes != nil {
		check, err := s.config.Nodes.CheckSettings(ctx, s.nodes.ID, next.Without(next.LostSecrets()))
		if err == nil && !slices.Contains(check.Overridden, keyProviders) {
			before, _ = check.Before.ProviderRules()
		}
	}

	after := next.Providers()
	return func(u *entity.User) bool {
		tenant := in.Tenant(u.Tenant)
		return tenant != nil && u.Issuer != "" && slices.ContainsFunc(before, func(old clustersettings.Provider) bool {
			return old.Tenant == tenant.Name && old.Issuer == u.Issuer && slices.ContainsFunc(old.Narrowing(after), u.Has)
		})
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
