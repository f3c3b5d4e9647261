package fault

import (
	"testing"
)

func TestNeedsVersion(t *testing.T) {
	const problem = "engine.key: conflict: long names require cluster protocol version 4; "
	const advice = "ask an operator to upgrade every node and run 'cryptoserve cluster finalise 4'"
	for want, err := range map[string]error{
		problem + advice:                     NeedsVersion("engine.key", "long names require", 4),
		problem + "shorten it, or " + advice: NeedsVersion("engine.key", "long names require", 4, "shorten it"),
	} {
		if err.Error() != want {
			t.Errorf("got %q, want %q", err, want)
		}
	}
}
