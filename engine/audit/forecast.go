package audit

import (
	"errors"
	"io/fs"
	"os"
	"sort"
	"time"
)

const (
	// MaxDaysLeft stands for that many days and more, and for a disk that does not get full because old records go as new ones come.
	MaxDaysLeft = 3650
	// compressionRatio is the compression ratio that the forecast assumes. Seen was a seventh to an eighth.
	compressionRatio = 6
	oneDay           = 24 * time.Hour
)

// warnAtDaysLeft are the days left at which the log says that the disk gets full.
var warnAtDaysLeft = []int{21, 7, 2, 1}

// diskUsage is the disk space that a log uses.
type diskUsage struct {
	free       int64 // what nobody has taken
	plain      int64 // closed segments that can be packed
	compressed int64
	daily      int64 // what is written in a day, as it is written
}

// daysLeft returns in how many days the disk is full, if the log goes on growing as it does: 1 to MaxDaysLeft. Keep is how long
// segments are kept, zero for ever.
func (o diskUsage) daysLeft(keep time.Duration) int {
	daily := o.daily / compressionRatio
	if daily == 0 {
		return MaxDaysLeft
	}
	if keep > 0 && float64(daily)*keep.Hours()/24 < float64(o.free+o.plain+o.compressed) {
		return MaxDaysLeft
	}
	room := o.free + o.plain - o.plain/compressionRatio
	return int(min(max(room/daily, 1), MaxDaysLeft))
}

// forecast computes the days left and warns of a disk that gets full. What other programs write to the disk is not foreseen.
func (k *RetentionWorker) forecast(refs []segmentRef) error {
	o, err := k.measureDisk(refs)
	if err != nil {
		return err
	}
	keep := k.Retention
	if k.held { // nobody knows how long
		keep = 0
	}
	days := o.daysLeft(keep)
	k.Log.daysLeft.Store(int64(days))
	level := 0
	for _, at := range warnAtDaysLeft {
		if days <= at {
			level++
		}
	}
	if level > k.warningLevel {
		k.log.Warn("the disk of the audit log gets full: give it more space, or keep the log for a shorter time (audit.keep)",
			"dir", k.dir, "days", days, "free_bytes", o.free, "daily_bytes", o.daily/compressionRatio)
	}
	k.warningLevel = level
	return nil
}

func (k *RetentionWorker) measureDisk(refs []segmentRef) (o diskUsage, err error) {
	if o.free, _, err = k.space(k.dir); errors.Is(err, errors.ErrUnsupported) {
		return o, nil
	} else if err != nil || len(refs) == 0 {
		return o, err
	}
	for i, ref := range refs {
		info, err := os.Stat(ref.path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return o, err
		case ref.compressed:
			o.compressed += info.Size()
		case i < len(refs)-protectedSegments:
			o.plain += info.Size()
		}
	}
	// The busier of the last day and the last week counts: one sees a sudden growth, the other the weekdays.
	for _, window := range []time.Duration{oneDay, 7 * oneDay} {
		daily, err := k.dailyGrowth(refs, window)
		if err != nil {
			return o, err
		}
		o.daily = max(o.daily, daily)
	}
	return o, nil
}

// dailyGrowth returns how many bytes were written in a day, over a time before now, or less when the log is younger.
func (k *RetentionWorker) dailyGrowth(refs []segmentRef, window time.Duration) (int64, error) {
	now := k.Now()
	var failed error
	i := sort.Search(len(refs), func(i int) bool {
		at, err := k.startTime(refs[i])
		failed = errors.Join(failed, err)
		return at.After(now.Add(-window))
	})
	from := refs[max(0, i-1)]
	since, err := k.startTime(from)
	if err = errors.Join(failed, err); err != nil {
		return 0, err
	}
	last, length := k.Log.lineLength()
	return int64(float64(last-min(from.first, last)+1) * length / max(1, now.Sub(since).Hours()/24)), nil
}

// lineLength returns the sequence number of the last record and how long records are, in bytes: those since the log was opened.
func (l *Log) lineLength() (last uint64, length float64) {
	const usual = 600
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seq == l.seqAtOpen {
		return l.seq, usual
	}
	return l.seq, float64(l.bytesAppended) / float64(l.seq-l.seqAtOpen)
}
