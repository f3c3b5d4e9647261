package host

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestMemoryFollowsTheHost(t *testing.T) {
	const mb = 1_000_000
	for _, c := range []struct {
		memory    Memory
		limit     int64
		low, full bool
	}{
		{Memory{Live: 10 * mb, Available: 8000 * mb}, minSoftLimit, false, false},
		{Memory{Live: 10 * mb, Available: 300 * mb}, 270 * mb, false, false},
		{Memory{Live: 1000 * mb, Available: 8000 * mb}, 1000*mb + ampleHeadroom, false, false},
		{Memory{Live: 1000 * mb, Available: 2000 * mb}, 1000*mb + ampleHeadroom, true, false},
		{Memory{Live: 400 * mb, Available: 8000 * mb}, 700 * mb, false, false},
		{Memory{Live: 2000 * mb, Available: 8000 * mb}, 2800 * mb, false, false},
		{Memory{Live: 1400 * mb, Available: 2000 * mb}, 1800 * mb, true, true},
		{Memory{Live: 1000 * mb, Available: 8000 * mb, Override: 500 * mb}, 1000*mb + ampleHeadroom, true, false},
	} {
		if m := c.memory; m.softLimit(0) != c.limit || m.Low() != c.low || m.Full() != c.full {
			t.Errorf("%+v: got limit %d, low %t, full %t", c, m.softLimit(0), m.Low(), m.Full())
		}
	}
	if m := ReadMemory(); m.Available <= m.Live || m.Available == math.MaxInt64 {
		t.Errorf("this host's memory is unknown: %+v", m)
	}
}

func TestMemoryHigh(t *testing.T) {
	for groups, want := range map[string]uint64{
		"0::/system.slice/a.service\n":                 1000,
		"1:name=systemd:/\n0::/system.slice/b.service": 2000,
		"0::/\n":                              math.MaxInt64,
		"10:memory:/system.slice/a.service\n": math.MaxInt64,
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":                                 {Data: []byte(groups)},
			"sys/fs/cgroup/system.slice/memory.high":           {Data: []byte("2000\n")},
			"sys/fs/cgroup/system.slice/a.service/memory.high": {Data: []byte("1000\n")},
			"sys/fs/cgroup/system.slice/b.service/memory.high": {Data: []byte("max\n")},
		}
		if got := memoryHigh(root); got != want {
			t.Errorf("%q: got %d, want %d", groups, got, want)
		}
	}
}
