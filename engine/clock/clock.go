// Package clock decides how far the system clock can be trusted for irreversible operations.
//
// A Guard keeps a reference time that advances with the monotonic clock and is stored across restarts. The reference
// follows the system clock only slowly, and not at all while the two differ by more than MaxGap. Deadlines are compared
// with the earlier of the two and waiting periods start at the later, so an error in either direction delays a
// deletion instead of causing one.
package clock

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// MaxGap is how far the system clock may differ from the reference and still be trusted. Downtime counts toward
	// it, because a node cannot tell downtime from a jump.
	MaxGap = 24 * time.Hour
	// MaxSkew is how far two clocks may differ and still agree.
	MaxSkew = 5 * time.Minute

	// The reference moves toward the system clock by spending credit. Credit accrues at 1/creditRatio of running time,
	// up to maxCredit, which covers an ordinary restart or reboot.
	maxCredit   = 15 * time.Minute
	creditRatio = 10
)

// Unknown is the reference of a node that has no evidence of the time. No deadline is due by it.
var Unknown = time.Unix(1, 0)

// Reading is the system clock and the reference at one moment.
type Reading struct {
	Wall      time.Time `json:"wall"`
	Reference time.Time `json:"reference"`
}

// Exact returns the reading of a clock that is known to be correct.
func Exact(now time.Time) Reading { return Reading{Wall: now, Reference: now} }

// Gap returns how far the system clock is ahead of the reference. It is negative if the clock is behind.
func (r Reading) Gap() time.Duration { return r.Wall.Sub(r.Reference) }

// Trusted reports whether the system clock is within MaxGap of the reference.
func (r Reading) Trusted() bool { return r.Gap().Abs() <= MaxGap }

// Earliest returns the time to compare deadlines with.
func (r Reading) Earliest() time.Time { return r.Wall.Add(-max(r.Gap(), 0)) }

// Latest returns the later of the system clock and the reference.
func (r Reading) Latest() time.Time { return r.Wall.Add(-min(r.Gap(), 0)) }

// Start returns when a waiting period begins. A zero period is due immediately, regardless of clock errors.
func (r Reading) Start(wait time.Duration) time.Time {
	if wait == 0 {
		return r.Earliest()
	}
	return r.Latest()
}

// Future reports whether a stored timestamp must come from a clock that was ahead.
func (r Reading) Future(t time.Time) bool { return t.Sub(r.Latest()) > MaxSkew }

// Agrees reports whether two system clocks show the same time.
func (r Reading) Agrees(other Reading) bool { return r.Wall.Sub(other.Wall).Abs() <= MaxSkew }

// Config configures a Guard.
type Config struct {
	// File stores the guard's state. Empty keeps it in memory.
	File string
	// Anchor is the latest time known to have passed. It is the reference if File does not exist yet. Zero means the
	// current time.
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
}

const stateVersion = 1

// Guard tracks the reference time of one node. It is safe for concurrent use.
type Guard struct {
	config Config
	saving sync.Mutex // orders writes without blocking Read

	mu    sync.Mutex
	state state
	seen  time.Duration // the monotonic clock when state was last advanced
}

// Open returns a guard that resumes from c.File. The guard is usable even if there is an error: if the file cannot be
// read, the reference is Unknown.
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
	g := &Guard{config: c, state: s, seen: c.Monotonic()}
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
		return s, errors.New("unsupported version or invalid content")
	}
	return s, nil
}

// Read returns the current reading. It does no I/O.
func (g *Guard) Read() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.advance()
}

// advance adds the running time since the last call to the reference. The caller holds g.mu.
func (g *Guard) advance() Reading {
	// Round(0) strips the monotonic reading, which would hide a step of the system clock from Sub.
	wall, running := g.config.Wall().Round(0), g.config.Monotonic()
	s, elapsed := &g.state, max(running-g.seen, 0)
	g.seen = running
	s.Reference = s.Reference.Add(elapsed)
	s.Credit = min(s.Credit+elapsed/creditRatio, maxCredit)
	if gap := wall.Sub(s.Reference); gap.Abs() <= MaxGap {
		step := min(max(gap, -s.Credit), s.Credit)
		s.Reference, s.Credit = s.Reference.Add(step), s.Credit-step.Abs()
	}
	return Reading{Wall: wall, Reference: s.Reference}
}

// Confirm accepts the system clock as it was in an earlier reading. A jump since that reading is still detected.
func (g *Guard) Confirm(r Reading) error {
	g.mu.Lock()
	g.state.Reference, g.state.Credit = r.Wall.Round(0), maxCredit
	g.seen = g.config.Monotonic()
	g.mu.Unlock()
	return g.Save()
}

// Rewind sets the reference to the time of restored data, so that the data's waiting periods resume from there.
// It never sets it ahead of the system clock: a backup from a fast clock would otherwise excuse a later jump.
func (g *Guard) Rewind(to time.Time) error {
	return g.Confirm(Exact(Reading{Wall: g.config.Wall(), Reference: to}.Earliest()))
}

// Adopt updates the reference from a peer's reading. If both system clocks agree, it takes the peer's reference if that
// is closer to them, because the peer kept running while this node was down or had its clock confirmed. If this node is
// behind the time that the peer uses for deadlines, it advances its reference to that time, so that the peer does not
// treat a newly started waiting period as expired.
func (g *Guard) Adopt(peer Reading) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch own := g.advance(); {
	case own.Future(peer.Earliest()):
		g.state.Reference = peer.Earliest().Round(0)
	case own.Agrees(peer) && own.Wall.Sub(peer.Reference).Abs() < own.Gap().Abs():
		g.state.Reference = peer.Reference.Round(0)
	}
}

// Save stores the state. After a crash, the running time since the last Save counts as downtime.
func (g *Guard) Save() error {
	if g.config.File == "" {
		return nil
	}
	g.saving.Lock()
	defer g.saving.Unlock()
	g.mu.Lock()
	g.advance()
	s := g.state
	g.mu.Unlock()
	raw, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return atomicfile.Replace(g.config.File, raw)
}
