package transit

import (
	"context"
	"fmt"

	"cryptoserve/engine/internal/keyref"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// configureFirstCopy gives a new key, whose newest version has the given number, the settings of its source.
func (in *Import) configureFirstCopy(t *entity.TransitKey, newest uint32) {
	t.MinEncryption = in.MinEncryption
	if awaited := max(in.Minimum, in.MinEncryption); awaited > newest {
		// The rest of the import will retire these versions, so they must not protect anything meanwhile.
		t.MinEncryption = awaited
	}

	t.Origin = storedOrigin(entity.KeyOrigin{Source: in.Source, MinEncryption: in.MinEncryption})
}

// storedOrigin returns nil if there is nothing to record. A copy without a source keeps its imported minimum, so that
// an update does not take that for a local change.
func storedOrigin(origin entity.KeyOrigin) *entity.KeyOrigin {
	if origin.Source.Mount == "" && origin.MinEncryption == 0 {
		return nil
	}
	return &origin
}

// incomplete reports whether a key's first copy has not reached the minimum versions of its source yet.
func incomplete(key keyref.TransitKey) bool { return key.MinEncryption() > key.Latest() }

func originOf(key keyref.TransitKey) entity.KeyOrigin {
	if origin := key.Properties().Origin; origin != nil {
		return *origin
	}
	return entity.KeyOrigin{}
}

// minimumFor returns the number to which the import may raise an existing key's minimum version. A migration raises it
// only in the first copy, because the source does not know which versions have encrypted data here since.
func (in *Import) minimumFor(key keyref.TransitKey) uint32 {
	switch {
	case !in.HasSource():
		return in.Minimum
	case incomplete(key):
		return min(in.Minimum, key.MinEncryption())
	default:
		return 0
	}
}

// planTransitUpdate plans the import of a key that exists.
func (s *Service) planTransitUpdate(
	ctx context.Context, tenant usecase.TenantView, key keyref.TransitKey, in *Import, versions []plainVersion,
) (ImportResult, command.Command, error) {
	res, cmd, err := s.planMissingVersions(ctx, tenant, key, in, versions)
	if err != nil {
		return res, nil, err
	}

	origin := originOf(key)
	res.MinEncryption = key.MinEncryption()
	completes := incomplete(key) && res.Latest >= key.MinEncryption()
	sameKey := len(res.Unchanged) > 0

	switch {
	case completes:
		res.MinEncryption = in.MinEncryption
		origin.MinEncryption = in.MinEncryption
	case sameKey && in.HasSource() && !incomplete(key):
		origin = in.followSettings(tenant, key, &res)
	}

	changesSettings := completes || origin != originOf(key)
	if changesSettings {
		if cmd == nil {
			cmd = &command.AddTransitVersions{Tenant: key.Context.Tenant, Name: in.Name}
		}
		cmd.Update = &command.TransitUpdate{Seen: key.Context.Stamps.Last(), MinEncryption: res.MinEncryption}
		cmd.Update.Origin = storedOrigin(origin)
	}

	if cmd == nil {
		return res, nil, nil
	}
	return res, *cmd, nil
}

// followSettings sets the result's MinEncryption or MetadataConflict, and returns the key's origin after the import.
func (in *Import) followSettings(tenant usecase.TenantView, key keyref.TransitKey, res *ImportResult) entity.KeyOrigin {
	origin := originOf(key)
	active := tenant.Version(key.ActiveKey())
	rotatedHere := active == nil || !active.Imported
	differs := in.MinEncryption != key.MinEncryption()
	edited := differs && origin.MinEncryption != key.MinEncryption()

	difference := fmt.Sprintf("min_encryption_version is %d at the source and %d here", in.MinEncryption, key.MinEncryption())
	if denied := in.MayUpdate(origin.Source, rotatedHere || edited, difference); denied != nil {
		if differs {
			res.MetadataConflict = denied
		}
		return origin
	}

	origin.Source = in.Source
	if in.MinEncryption <= res.Latest { // otherwise a later request adds that version
		res.MinEncryption = in.MinEncryption
		origin.MinEncryption = in.MinEncryption
	}
	return origin
}
