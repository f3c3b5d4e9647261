package host

import "testing"

func TestGrowthPercent(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		live, scanned uint64
		want          int
	}{
		"before the first collection": {0, 0, gcPercent},
		"small requests":              {6 * mib, 2 * mib, gcPercent},
		"large replicated state":      {200 * mib, 200 * mib, gcPercent},
		"large requests":              {128 * mib, 4 * mib, 25},
		"large state and requests":    {200 * mib, 100 * mib, 200},
		"huge buffers":                {8000 * mib, mib, 1},
	} {
		if got := growthPercent(c.live, c.scanned); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestKeepPeakMemory(t *testing.T) {
	peak := pacing{limit: 4e9}
	expect := func(m Memory, want int64) {
		t.Helper()
		if got := m.softLimit(peak.floor()); got != want {
			t.Errorf("%+v: got limit %d, want %d", m, got, want)
		}
	}

	release := KeepPeakMemory()
	expect(Memory{Live: 2e9, Available: 8e9}, 4e9)
	expect(Memory{Live: 3e9, Available: 8e9}, 4.2e9)
	expect(Memory{Live: 2e9, Available: 4e9}, 3.6e9)

	release()
	expect(Memory{Live: 2e9, Available: 8e9}, 2.8e9)
}
