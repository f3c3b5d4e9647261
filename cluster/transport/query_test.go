package transport

import (
	"errors"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

func TestSilence(t *testing.T) {
	var s silence
	now := time.Now()
	for _, step := range []struct {
		name         string
		after        time.Duration
		bytes        uint64
		ping, silent bool
	}{
		{"first check", 0, 1, false, false},
		{"nothing new", silenceInterval, 1, true, false},
		{"a slow peer responds to the ping", silenceLimit, 2, false, false},
		{"nothing new again", silenceInterval, 2, true, false},
		{"before the limit", silenceLimit - 1, 2, false, false},
		{"at the limit", 1, 2, false, true},
		{"the next query shares the wait", silenceMemory, 2, false, true},
		{"a much later query waits again", silenceMemory + 1, 2, false, false},
		{"and pings again", silenceInterval, 2, true, false},
		{"still silent", silenceLimit, 2, false, true},
		{"the peer returns", silenceInterval, 3, false, false},
	} {
		now = now.Add(step.after)
		if ping, silent := s.observe(traffic{bytes: step.bytes}, now); ping != step.ping || silent != step.silent {
			t.Errorf("%s: ping %t, silent %t", step.name, ping, silent)
		}
	}
}

func TestQueryGivesUpOnASilentPeer(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	w := newWorld(t)
	g := &gate{}
	g.shut()
	a, b := w.node("node_a", func(c *Config) { c.Dial = g.dial }), w.node("node_b")
	query := func() error {
		_, err := a.Query(contextWithTimeout(t, testTimeout), b.peer, "m", nil)
		return err
	}
	eventually(t, "a query that ends before the dial", func() bool {
		err := query()
		return errors.Is(err, errSilent) && errors.Is(err, ErrUnreachable)
	})
	g.open()
	eventually(t, "a query after the partition", func() bool { return query() == nil })
}
