package appliance

import (
	"slices"
	"testing"

	"cryptoserve/appliance/config"
)

func TestEveryLiveKeyHasOneComponent(t *testing.T) {
	var keys []string
	for _, c := range new(node).components() {
		keys = append(keys, c.keys...)
	}
	slices.Sort(keys)
	if want := slices.Sorted(slices.Values(config.LiveKeys())); !slices.Equal(keys, want) {
		t.Errorf("the components apply %v, but the live keys are %v", keys, want)
	}
}
