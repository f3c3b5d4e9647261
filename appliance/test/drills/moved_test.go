package drills

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/testenv"
)

// TestMovedWhileTheOtherWasOff: of two nodes that are left one starts under a new address, then the other, which knows the old one.
func TestMovedWhileTheOtherWasOff(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 2, "")
	s.seal("before")
	moved, other := s.machines[0], s.machines[1]
	for _, m := range s.machines {
		s.stop(m)
	}
	port := programs.FreeAddress(t)
	s.types(fmt.Sprintf("sed -i 's/%s/%s/' %s", moved.port, port, moved.config()))
	s.launch(moved, "serve", "--config", moved.config())
	s.until(func() bool { return s.tries("cryptoserve status") != nil && strings.Contains(s.said, other.name) })
	s.launch(other, "serve", "--config", other.config())
	s.ready(moved)
	s.ready(other)
	s.whole()
	s.opens()
}
