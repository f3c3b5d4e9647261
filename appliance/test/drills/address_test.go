package drills

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/testenv"
)

// TestAddressChangeWhilePeerIsDown starts one of two surviving nodes at a new address, and then starts the other, which
// knows only the old address.
func TestAddressChangeWhilePeerIsDown(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	s := newSite(t, 2, "")
	s.encryptSamples("before")
	moved, other := s.hosts[0], s.hosts[1]
	for _, m := range s.hosts {
		s.stop(m)
	}
	port := programs.FreeAddress(t)
	s.mustRun(fmt.Sprintf("sed -i 's/%s/%s/' %s", moved.port, port, moved.config()))
	s.launch(moved, "serve", "--config", moved.config())
	s.until(func() bool { return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, other.name) })
	s.launch(other, "serve", "--config", other.config())
	s.awaitReady(moved)
	s.awaitReady(other)
	s.awaitHealthy()
	s.decryptSamples()
}
