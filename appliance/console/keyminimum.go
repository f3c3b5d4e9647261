package console

import (
	"context"
	"math"
	"strconv"

	"cryptoserve/api/wire"
)

func minimumCell(minimum uint32) cell {
	if minimum == 0 {
		return text("none")
	}
	return countCell(minimum)
}

// minimumFields is the form that sets the minimum version of a context or named key.
func minimumFields(current uint32) []field {
	return []field{
		{
			Name: "version", Label: "Minimum key version", Kind: numberField, Required: true,
			Value: strconv.FormatUint(uint64(current), 10),
			Help:  "Key versions below this number can no longer be used. 0 allows all versions.",
		},
		forceField("a blocked version has valid message keys or serves lookups"),
	}
}

type minimumSetter func(ctx context.Context, name string, in wire.MinimumVersion) (wire.MinimumVersion, error)

// setMinimum submits minimumFields.
func setMinimum(v *request, name string, f formValues, current uint32, set minimumSetter) (outcome, error) {
	number, err := f.numberBetween("version", 0, math.MaxUint32)
	if err != nil {
		return outcome{}, err
	}

	requested := uint32(number) //nolint:gosec // the range was checked
	if requested == current {
		return notDone("The minimum version was already %d. Nothing changed.", current), nil
	}

	minimum, err := set(v.ctx, name, wire.MinimumVersion{Version: requested, Force: f.forced()})
	return minimumOutcome(current, minimum.Version).withWarnings(minimum.Warning), err
}

func minimumOutcome(before, after uint32) outcome {
	switch {
	case after == 0:
		return done("The minimum version was removed. It no longer blocks any version.")
	case after == 1:
		return done("The minimum version is now 1, which blocks no version.")
	case after < before:
		return done("The minimum version was lowered from %d to %d. It now blocks only versions below %[2]d.", before, after)
	default:
		return done("The minimum version was raised to %d. Older versions can no longer decrypt or verify.", after)
	}
}
