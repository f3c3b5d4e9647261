package audit

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"
	"time"
)

// unsyncedMeter records the largest amount of data that waited for a sync.
type unsyncedMeter struct{ zeros, unsynced, peak int }

func (m *unsyncedMeter) Write(b []byte) (int, error) {
	m.zeros += bytes.Count(b, []byte{0})
	m.unsynced += len(b)
	m.peak = max(m.peak, m.unsynced)
	return len(b), nil
}

func (m *unsyncedMeter) datasync() error {
	m.unsynced = 0
	return nil
}

func TestSpareIsSyncedInSteps(t *testing.T) {
	t.Parallel()
	const size = defaultSegmentBytes + 1
	var meter unsyncedMeter
	if err := writeZeros(t.Context(), &meter, size); err != nil {
		t.Fatal(err)
	}
	if meter.zeros != size || meter.peak > 1<<20 {
		t.Errorf("got %+v, want %d zeros and a peak of at most 1 MiB", meter, size)
	}
}

// hashMeter counts the bytes that are hashed.
type hashMeter struct {
	resumableHash
	hashed int
}

func (m *hashMeter) Write(b []byte) (int, error) {
	m.hashed += len(b)
	return m.resumableHash.Write(b)
}

func TestTallyIsHashedOnce(t *testing.T) {
	t.Parallel()
	prefix := bytes.Repeat([]byte("tally"), 2000)
	for _, marked := range []bool{true, false} {
		want := int64(8)
		for HasTallyMark(sha256.Sum256(fmt.Append(prefix, want))) != marked {
			want++
		}

		meter := &hashMeter{resumableHash: sha256.New().(resumableHash)}
		if got := nextLatency(meter, prefix, 7, marked); got != want {
			t.Errorf("marked %v: got latency %d, want %d", marked, got, want)
		}
		if meter.hashed >= 2*len(prefix) {
			t.Errorf("marked %v: hashed %d bytes, want about %d", marked, meter.hashed, len(prefix))
		}
	}
}

// BenchmarkTallyLock measures how long the largest tally holds the log's lock.
func BenchmarkTallyLock(b *testing.B) {
	r := &Record{Action: tallyAction, Result: Success, tally: true}
	for i := range MaxItems {
		r.Items = append(r.Items, Item{KeyID: tallyTag("node-1", 1, fmt.Sprint(i)), In: 8})
	}
	var encoded body
	encoded.write("node-1", time.Now(), r)

	l := &Log{cfg: Config{Tallies: true}}
	var lines batch
	for b.Loop() {
		lines.buf = lines.buf[:0]
		l.chain(&lines, encoded.text, r)
	}
}
