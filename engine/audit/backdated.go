package audit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sort"
	"time"

	"cryptoserve/engine/clock"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	// backdatedFile stores the backdatedSegments, in the same directory as Config.StatementCopy.
	backdatedFile = "audit-backdated.json"
	// noteInterval is the time between two notes about a slow clock.
	noteInterval = 24 * time.Hour
)

// backdatedSegments records when segments were really written while the system clock was behind. Segments are removed in
// order, so a note also protects the segments that follow within noteInterval.
type backdatedSegments struct {
	openAt  map[uint64]time.Time // reference time by the segment's first sequence number; nil until loaded
	savedAt time.Time
}

// backdatedPath returns "" if the notes are kept only in memory.
func (k *RetentionWorker) backdatedPath() string {
	if k.Log.cfg.StatementCopy == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(k.Log.cfg.StatementCopy), backdatedFile)
}

func (k *RetentionWorker) loadBackdated() error {
	if k.backdated.openAt != nil {
		return nil
	}

	var stored map[uint64]time.Time
	raw, err := os.ReadFile(k.backdatedPath())
	if err == nil {
		err = json.Unmarshal(raw, &stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is unreadable; repair it, or remove it to let audit records expire by their own dates: %w",
			k.backdatedPath(), err)
	}

	k.backdated.openAt = map[uint64]time.Time{}
	maps.Copy(k.backdated.openAt, stored)
	return nil
}

// noteSlowClock stores the reference time for the open segment, if the system clock is too far behind to be trusted.
func (k *RetentionWorker) noteSlowClock(refs []segmentRef) error {
	now := k.Clock()
	behind := now.Gap() < -clock.MaxGap
	due := now.Latest().Sub(k.backdated.savedAt).Abs() >= noteInterval
	if !behind || !due || len(refs) == 0 {
		return nil
	}
	if err := k.loadBackdated(); err != nil {
		return err
	}

	notes := k.backdated.openAt
	maps.DeleteFunc(notes, func(first uint64, _ time.Time) bool { return first < refs[0].first })
	notes[refs[len(refs)-1].first] = now.Latest()

	if path := k.backdatedPath(); path != "" {
		raw, err := json.Marshal(notes)
		if err != nil {
			return err
		}
		if err := atomicfile.Replace(path, raw); err != nil {
			return err
		}
	}
	k.backdated.savedAt = now.Latest()
	return nil
}

// writtenBy returns the time from which the retention of refs[0] counts. That is reached, the latest date in the log up
// to the end of that segment, unless the clock was behind. end is the segment's endTime.
func (k *RetentionWorker) writtenBy(refs []segmentRef, reached, end time.Time, now clock.Reading) (written time.Time, err error) {
	if err = k.loadBackdated(); err != nil {
		return written, err
	}

	written = reached
	if reached.Sub(end) > clock.MaxSkew { // the clock was set back
		written, err = k.caughtUpAt(refs[1:], reached, now)
	}

	noted, found := k.backdated.openAt[refs[0].first]
	plausible := found && !now.Future(noted) // otherwise the reference time was the wrong one
	if until := noted.Add(noteInterval); plausible && until.After(written) {
		written = until
	}
	return written, err
}

// caughtUpAt returns the start time of the first segment that is dated neither before reached nor in the future, or the
// current time if there is none. It resumes at its last result, because reached only grows.
func (k *RetentionWorker) caughtUpAt(later []segmentRef, reached time.Time, now clock.Reading) (time.Time, error) {
	searched := sort.Search(len(later), func(i int) bool { return later[i].first >= k.caughtUp })
	for _, ref := range later[searched:] {
		at, err := k.startTime(ref)
		if err != nil {
			return at, err
		}
		if !at.Before(reached) && !now.Future(at) {
			k.caughtUp = ref.first
			return at, nil
		}
	}
	return now.Earliest(), nil
}
