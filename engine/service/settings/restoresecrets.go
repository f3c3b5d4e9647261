package settings

import (
	"context"
	"slices"
	"strings"

	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/record/entity"
)

// readBoth returns the values of both sides of a restore. Each takes the secrets that it has lost from the other, unless
// they changed in between: a replaced secret must not return. "recovered" lists those that the cluster gains.
func (s *Service) readBoth(
	ctx context.Context, in entity.LostSettings,
) (current, backup clustersettings.Values, recovered []string, err error) {
	if current, err = s.read(ctx, in.Current); err != nil {
		return nil, nil, nil, err
	}
	if backup, err = s.read(ctx, in.Backup); err != nil {
		return nil, nil, nil, err
	}
	if in.Current == nil {
		return current, backup, nil, nil
	}

	unchanged := func(field string) bool {
		sameRevision := slices.ContainsFunc(in.Current.SecretRevisions, func(r entity.SecretRevision) bool {
			return r.Field == field && slices.Contains(in.Backup.SecretRevisions, r)
		})

		// A recovery can use a revision number again, but not a stamp.
		otherStamp := slices.ContainsFunc(in.Current.Parts, func(part entity.SettingsPart) bool {
			holdsField := field == part.Name || strings.HasPrefix(field, part.Name+".")
			return holdsField && !slices.Contains(in.Backup.Parts, part)
		})
		return sameRevision && !otherStamp
	}

	lost := current.LostSecrets()
	current = current.WithSecretsOf(backup, unchanged)
	backup = backup.WithSecretsOf(current, unchanged)
	return current, backup, except(lost, current.LostSecrets()), nil
}

// onlyRecovered returns the result of a restore without lost changes. "applied" describes the secrets that it recovers.
func (s *Service) onlyRecovered(
	ctx context.Context, record *entity.ClusterSettings, values clustersettings.Values, applied []string,
) (entity.MergedSettings, error) {
	if len(applied) == 0 {
		return entity.MergedSettings{Settings: record}, nil
	}

	next, err := s.sealSettings(ctx, record, values, values)
	if err != nil {
		return entity.MergedSettings{}, err
	}

	for _, field := range values.LostSecrets() {
		applied = append(applied, "leaves the secret "+field+" only in the backup taken before this restore")
	}

	next.Origins = record.Origins
	return entity.MergedSettings{Settings: next, Applied: applied}, nil
}

// withoutNewLosses removes what next has taken from a backup without its secret, which would stop a working cluster.
func withoutNewLosses(current, next clustersettings.Values) clustersettings.Values {
	return next.Without(except(next.LostSecrets(), current.LostSecrets()))
}

func except(fields, excluded []string) []string {
	return slices.DeleteFunc(fields, func(field string) bool { return slices.Contains(excluded, field) })
}
