//go:build e2e

package installtest

// sandbox checks systemd's security rating of the unit, alone and with each HSM drop-in, and inspects the running
// processes.
func (m *host) sandbox() {
	m.t.Helper()
	m.run("systemd-analyze security --offline=true --threshold=20 /usr/lib/systemd/system/cryptoserve.service")
	m.run(`pid=$(systemctl show --property MainPID --value cryptoserve)
test "$(stat -c %U /proc/$pid)" = cryptoserve
grep 'CapEff:.0000000000000000' /proc/$pid/status
grep 'CapBnd:.0000000000000000' /proc/$pid/status`)
	// Without a capability, adjtimex can only read the clock. The other clock calls stay denied.
	m.run(`allowed=$(systemctl show --property SystemCallFilter --value cryptoserve)
test "$(echo "$allowed" | grep -owE 'adjtimex|clock_(adj|set)time(64)?|settimeofday')" = adjtimex`)
	m.run(`cd /usr/share/cryptoserve/dropins; mkdir -p /run/systemd/system/cryptoserve.service.d
for file in *.conf; do
	cp $file /run/systemd/system/cryptoserve.service.d
	systemd-analyze verify /usr/lib/systemd/system/cryptoserve.service 2>&1 | grep dropins && exit 1
	rm /run/systemd/system/cryptoserve.service.d/*
done; true`)
}
