package drills

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/appliance/test/programs"
	"cryptoserve/tools/dev/testenv"
)

// TestAddressChangeWhilePeerIsDown starts one of two surviving nodes at a new address, and then starts the other, which
// knows only the old address. It then moves both nodes at once.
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
	moved.port = port
	changeAllAddresses(s)
}

// changeAllAddresses follows operate/addresses.md for two nodes that move at the same time, and renames one of them.
func changeAllAddresses(s *site) {
	first, second := s.hosts[0], s.hosts[1]
	oldSecond, addressMap := second.port, ""
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster members") == nil && strings.Contains(s.output, first.port)
	})
	for _, m := range s.hosts {
		s.stop(m)
		port := programs.FreeAddress(s.t)
		s.mustRun(fmt.Sprintf("sed -i 's/%s/%s/; s/name: node-2/name: renamed/' %s", m.port, port, m.config()))
		addressMap += fmt.Sprintf(`\n    %s: %s`, m.port, port)
		m.port = port
	}
	s.launch(first, "serve", "--config", first.config())
	s.until(func() bool { return s.tryRun("cryptoserve status") != nil && strings.Contains(s.output, oldSecond) })
	s.stop(first)
	for _, m := range s.hosts {
		s.mustRun(fmt.Sprintf(`sed -i 's/^cluster:/&\n  address_map:%s/' %s`, addressMap, m.config()))
		s.launch(m, "serve", "--config", m.config())
	}
	s.awaitReady(first)
	s.awaitReady(second)
	s.until(func() bool {
		return s.tryRun("cryptoserve cluster members") == nil && strings.Contains(s.output, first.port) &&
			strings.Contains(s.output, second.port) && strings.Contains(s.output, "renamed")
	})
	s.decryptSamples()
}
