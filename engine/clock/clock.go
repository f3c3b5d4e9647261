// Package clock decides how far the system clock can be trusted for irreversible operations.
//
// A Guard keeps a second clock, the reference time, which advances with the monotonic clock and is stored across
// restarts. The reference time follows changes of the system clock only slowly, and not at all while the two differ by
// more than MaxGap.
//
// Each timed action uses the bound of a Reading that is safe for it. appliance/docs/internals/clock.md states the rule
// and lists the actions.
package clock

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// MaxGap is how far the system clock may differ from the Guard's reference time and still be trusted. Downtime
	// counts toward the gap, because a node cannot tell downtime from a forward jump of the clock.
	MaxGap = 24 * time.Hour
	// MaxSkew is how far two clocks may differ and still agree.
	MaxSkew = 5 * time.Minute

	// These constants limit how fast the Guard's reference time follows the system clock. They work like a token
	// bucket: the node earns one second of adjustment for every creditRatio seconds of uptime, up to maxCredit. That is
	// enough to catch up after an ordinary restart or reboot.
	maxCredit   = 15 * time.Minute
	creditRatio = 10

	// maxDowntime is the largest gap that Timestamp attributes to downtime rather than to a wrong system clock.
	maxDowntime = 5 * 365 * 24 * time.Hour
	// firstKnownYear separates real reference times from those that have been counting up from Unknown.
	firstKnownYear = 2000
)

// Unknown is the reference time that a Guard uses if it has no evidence of the current time. It is so early that no
// deadline counts as passed.
var Unknown = time.Unix(1, 0)

// Reading holds the system clock and the Guard's reference time, read at the same moment.
type Reading struct {
	Wall      time.Time `json:"wall"`
	Reference time.Time `json:"reference"`
}

// Exact returns the reading of a clock that is known to be correct.
func Exact(now time.Time) Reading { return Reading{Wall: now, Reference: now} }

// Gap returns how far the system clock is ahead of the Guard's reference time. It is negative if the system clock is
// behind.
func (r Reading) Gap() time.Duration { return r.Wall.Sub(r.Reference) }

// Trusted reports whether the system clock is within MaxGap of the Guard's reference time.
func (r Reading) Trusted() bool { return r.Gap().Abs() <= MaxGap }

// Earliest returns the earlier of the system clock and the reference time. Use it to check whether a deadline has
// passed.
func (r Reading) Earliest() time.Time { return r.Wall.Add(-max(r.Gap(), 0)) }

// Latest returns the later of the system clock and the reference time.
func (r Reading) Latest() time.Time { return r.Wall.Add(-min(r.Gap(), 0)) }

// Start returns the start time for a waiting period of the given length. It normally returns r.Latest(), so that a
// clock error cannot shorten the period. For a length of zero it returns r.Earliest(), so that the period is over
// immediately.
func (r Reading) Start(wait time.Duration) time.Time {
	if wait == 0 {
		return r.Earliest()
	}
	return r.Latest()
}

// Future reports whether t is more than MaxSkew later than both the system clock and the reference time. A stored
// timestamp for which this is true must have come from a clock that was ahead.
func (r Reading) Future(t time.Time) bool { return t.Sub(r.Latest()) > MaxSkew }

// Postdated is a stricter Future, for actions that cannot be undone. Future alone also holds for a correct timestamp if
// both times are behind: the reference time lags after downtime, and follows a slow system clock by up to MaxGap.
func (r Reading) Postdated(t time.Time) bool { return r.Trusted() && r.Future(t.Add(-MaxGap)) }

// Timestamp returns the time to store as the start of a long lifetime, which must still be plausible after the system
// clock is corrected. That is the system clock, unless it is untrusted and downtime cannot explain the gap.
func (r Reading) Timestamp() time.Time {
	behind := r.Gap() < -MaxGap
	farAhead := r.Gap() > maxDowntime && r.Reference.UTC().Year() >= firstKnownYear
	if behind || farAhead {
		return r.Reference
	}
	return r.Wall
}

// Agrees reports whether the system clocks of two readings are within MaxSkew of each other.
func (r Reading) Agrees(other Reading) bool { return r.Wall.Sub(other.Wall).Abs() <= MaxSkew }

// Config configures a Guard.
type Config struct {
	// File is the path of the Guard's state file. If it is empty, the state is kept only in memory.
	File string
	// Anchor is the latest time known to have passed. It is the initial reference time if File does not exist yet. Zero
	// means the current time.
	Anchor time.Time
	// Wall is the system clock. Nil means time.Now.
	Wall func() time.Time
	// Monotonic returns the running time since an arbitrary moment. Nil means the process's monotonic clock.
	Monotonic func() time.Duration
}

// state is the content of Config.File.
type state struct {
	Version   int           `json:"version"`
	Reference time.Time     `json:"reference"`
	Credit    time.Duration `json:"credit_ns"`
	// Wall is the last reading of the system clock.
	Wall time.Time `json:"wall"`
	// HighWater is the latest time that both the system clock and the reference time have reached.
	HighWater time.Time `json:"high_water"`
	// SetBackTo is the earliest reading of the system clock since it last fell behind HighWater.
	SetBackTo time.Time `json:"set_back_to"`
	// Noticed maps postdated timestamps to the time when each was first seen, both in Unix seconds. See Guard.Redate.
	Noticed map[int64]int64 `json:"noticed,omitempty"`
	// ScanUntil is the time reached before a setback, in Unix milliseconds. It is 0 unless a scan is due.
	ScanUntil int64 `json:"scan_until,omitempty"`
	// Expired holds the sorted digests of the stored lifetimes that ended before a setback. It is never modified in place.
	Expired []uint64 `json:"expired,omitempty"`
	// Jumps is never modified in place either.
	Jumps Jumps `json:"jumps,omitempty"`

	steps int // the number of setbacks that this process has noticed
}

const stateVersion = 1

// Guard maintains a node's reference time: a second clock that advances with the monotonic clock, and so reveals jumps
// of the system clock. It is safe for concurrent use.
type Guard struct {
	config Config
	saving sync.Mutex // serializes writes to the file without blocking Read
	// horizon plus the monotonic clock, in milliseconds, bounds state.HighWater. It spares valid credentials the lock.
	horizon atomic.Int64

	scanning sync.Mutex // guards the next two fields, and is acquired before mu
	sources  []*source
	scanned  int // state.steps at the last scan

	mu    sync.Mutex
	state state
	seen  time.Duration // the monotonic clock when state was last advanced
}

// Open returns a Guard that resumes from the state in c.File. The Guard is usable even if Open also returns an error.
// If the file cannot be read, the reference time is Unknown, so no deadline counts as passed.
func Open(c Config) (*Guard, error) {
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Monotonic == nil {
		start := time.Now()
		c.Monotonic = func() time.Duration { return time.Since(start) }
	}
	if c.Anchor.IsZero() {
		c.Anchor = c.Wall()
	}
	s, err := load(c.File)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		s, err = state{Version: stateVersion, Reference: c.Anchor.Round(0), Credit: maxCredit}, nil
	case err != nil:
		s, err = state{Version: stateVersion, Reference: Unknown}, fmt.Errorf("read %s: %w", c.File, err)
	}
	if s.HighWater.IsZero() {
		s.HighWater = Reading{Wall: c.Wall().Round(0), Reference: s.Reference}.Earliest()
	}

	g := &Guard{config: c, state: s, seen: c.Monotonic()}
	g.advance()
	return g, errors.Join(err, g.Save())
}

func load(path string) (s state, err error) {
	raw, err := os.ReadFile(path) // #nosec G304 -- a fixed name in the data directory
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(raw, &s); err != nil {
		return s, err
	}
	if s.Version != stateVersion || s.Reference.Before(Unknown) || s.Credit < 0 || s.Credit > maxCredit {
		return s, errors.New("the saved clock state has an unsupported version or invalid content")
	}
	return s, nil
}

// Read returns the current system clock and reference time. It does no I/O.
func (g *Guard) Read() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.advance()
}

// advance adds the monotonic time elapsed since the last call to the reference time. If the system clock is within
// MaxGap, advance also moves the reference time toward the system clock, at a limited rate (see maxCredit). The caller
// must hold g.mu.
func (g *Guard) advance() Reading {
	// Round(0) strips the monotonic reading, which would hide a step of the system clock from Sub.
	wall, running := g.config.Wall().Round(0), g.config.Monotonic()
	s, elapsed := &g.state, max(running-g.seen, 0)
	g.seen = running
	s.Reference = s.Reference.Add(elapsed)
	s.Credit = min(s.Credit+elapsed/creditRatio, maxCredit)
	s.observe(wall, elapsed)
	g.horizon.Store(max(s.HighWater.UnixMilli(), wall.UnixMilli()) - running.Milliseconds())

	if gap := wall.Sub(s.Reference); gap.Abs() <= MaxGap {
		step := min(max(gap, -s.Credit), s.Credit)
		s.Reference, s.Credit = s.Reference.Add(step), s.Credit-step.Abs()
	}
	return Reading{Wall: wall, Reference: s.Reference}
}

// Confirm declares that the system clock was correct when the reading r was taken, and sets the reference time to
// r.Wall. If the system clock has jumped since r was taken, the jump is still detected.
func (g *Guard) Confirm(r Reading) error {
	g.mu.Lock()
	g.state.Reference, g.state.Credit = r.Wall.Round(0), maxCredit
	g.state.Jumps = g.state.Jumps.with(r.jump(), Exact(r.Wall))
	g.state.lowerHighWater()
	g.seen = g.config.Monotonic()
	g.mu.Unlock()
	return g.Save()
}

// Rewind sets the reference time to the time of a restored backup, so that waiting periods in the restored data resume
// where they were. Rewind never sets the reference time ahead of the system clock, because that could hide a later
// forward jump of the clock.
func (g *Guard) Rewind(to time.Time) error {
	return g.Confirm(Exact(Reading{Wall: g.config.Wall(), Reference: to}.Earliest()))
}

// Adopt updates this node's reference time from a peer's clock reading, in two cases:
//
//   - The time that the peer uses for deadlines (peer.Earliest) is more than MaxSkew ahead of both of this node's
//     times. This node advances its reference time to match. Otherwise the peer could treat a waiting period that
//     this node starts as already over.
//   - The two system clocks agree, and the peer's reference time is closer to them than this node's. This node takes
//     the peer's reference time. This happens if the peer kept running while this node was down, or if the peer's
//     clock was confirmed.
func (g *Guard) Adopt(peer Reading) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch own := g.advance(); {
	case own.Future(peer.Earliest()):
		g.state.Reference = peer.Earliest().Round(0)
	case own.Agrees(peer) && own.Wall.Sub(peer.Reference).Abs() < own.Gap().Abs():
		g.state.Reference = peer.Reference.Round(0)
		if own.Reference.Sub(peer.Reference) > maxCredit+MaxSkew { // more than the peer gains by following the same jump
			g.state.lowerHighWater()
		}
	}

	g.state.Jumps = g.state.Jumps.with(nil, g.advance()) // the new reference time may have undone one
}

// Save writes the Guard's state to Config.File. After a crash, the time between the last Save and the crash is treated
// as downtime.
func (g *Guard) Save() error {
	if g.config.File == "" {
		return nil
	}
	g.saving.Lock()
	defer g.saving.Unlock()
	g.mu.Lock()
	g.dropPassedDates(g.advance())
	s := g.state
	s.Noticed = maps.Clone(s.Noticed)
	g.mu.Unlock()
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Replace(g.config.File, raw)
}
