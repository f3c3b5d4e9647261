package settings

import (
	"context"
	"slices"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

const opSettings = "engine.cluster-settings"

var errSettingsNeedVersion5 = fault.NeedsVersion(opSettings, "cluster settings require", 5)

// settingsKey returns the key that encrypts the cluster settings. The first master key generation is never retired, and
// every standby and rebuilt site has it.
func settingsKey(ctx context.Context, source derive.Source) (*seal.Key, error) {
	key, err := source.Key(ctx, 1)
	if err != nil {
		return nil, err
	}
	return seal.New(key)
}

// OpenSettings returns the values of a record with their secrets. A nil record has no values.
func OpenSettings(
	ctx context.Context, source derive.Source, record *entity.ClusterSettings,
) (clustersettings.Values, error) {
	if record == nil {
		return clustersettings.Values{}, nil
	}
	key, err := settingsKey(ctx, source)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()
	raw, err := key.Open(nil, record.Values, record.Secrets)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, opSettings, "the cluster settings cannot be decrypted", err)
	}
	defer clear(raw)
	return clustersettings.Decode(raw)
}

// sealSettings returns the revision after current, which has the values "before" and may be nil.
func (s *Service) sealSettings(
	ctx context.Context, current *entity.ClusterSettings, before, next clustersettings.Values,
) (*entity.ClusterSettings, error) {
	key, err := settingsKey(ctx, s.keys)
	if err != nil {
		return nil, err
	}
	defer key.Destroy()
	settings := &entity.ClusterSettings{
		Revision: current.CurrentRevision() + 1, Values: next.Public().Encode(), ChangedAt: s.now().UnixMilli(),
	}
	if settings.Quotas, err = next.Quotas(); err != nil {
		return nil, err
	}
	if settings.SecretBytes, err = next.SecretBytes(); err != nil {
		return nil, err
	}
	raw := next.Encode()
	defer clear(raw)
	if settings.Secrets, err = key.Seal(nil, settings.Values, raw); err != nil {
		return nil, fault.Wrap(fault.Internal, opSettings, "", err)
	}
	for _, part := range before.ChangedParts(next) {
		settings.Parts = append(settings.Parts, entity.SettingsPart{Name: part})
	}
	changes := before.Diff(next)
	if current != nil {
		settings.SecretRevisions = slices.DeleteFunc(slices.Clone(current.SecretRevisions), func(r entity.SecretRevision) bool {
			return slices.ContainsFunc(changes, func(c clustersettings.FieldChange) bool { return c.Field == r.Field })
		})
	}
	for _, c := range changes {
		if c.After == clustersettings.Redacted {
			settings.SecretRevisions = append(settings.SecretRevisions, entity.SecretRevision{Field: c.Field, Revision: settings.Revision})
		}
	}
	return settings, nil
}

// InitializeSettings stores revision 1 of the cluster settings during initial setup, after CreateCluster. The subject is
// the appliance, and the caller has validated the values.
func (s *Service) InitializeSettings(ctx context.Context, c *usecase.Call, values clustersettings.Values) error {
	return s.base.ChangeResource(ctx, c, rbac.CreateCluster, "settings", func() (command.Command, error) {
		if !s.store.View().Cluster().Since5() {
			return nil, errSettingsNeedVersion5
		}
		next, err := clustersettings.Values{}.Change(values, nil)
		if err != nil {
			return nil, err
		}
		settings, err := s.sealSettings(ctx, nil, nil, next)
		if err != nil {
			return nil, err
		}
		return command.SetClusterSettings{Settings: *settings}, nil
	})
}
