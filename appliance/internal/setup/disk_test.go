package setup

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/audit"
)

func TestDescribeCapacity(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		free int64
		keep time.Duration
		want string
	}{
		{8 << 30, 400 * day, "2.2 requests/s on this node. At 100 requests/s, it is full after about 9.1 days."},
		{40 << 30, 30 * day, "155 requests/s on this node."},
		{40 << 30, 0, "indefinitely. At 100 requests/s, it is full after about 46 days."},
		{1 << 20, day, "0.0 requests/s on this node. At 100 requests/s, it is full after about 0.0 days."},
	} {
		got := describeCapacity(audit.Capacity(c.free, 32<<20, 0), c.keep)
		if !strings.HasSuffix(got, c.want) {
			t.Errorf("got %q, want it to end with %q", got, c.want)
		}
	}
}
