package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"cryptoserve/engine/access/rbac"
)

// A tally is a record that counts the records of each tenant in a preceding range of the log. It lets a tenant check
// that none of its records is withheld from an export, against a commitment that was signed and witnessed long before.
// Every caller may read tallies. They use only the fields of the first format, so every release can parse them:
//
//	"action":"audit.tally","resource":"records FIRST to LAST","in":0,"out":0,"items":[[COUNT,0,"","",TAG],..]
//
// TAG is defined by tallyTag. Ranges never overlap, and tallies themselves are not counted.
//
// A node that is compromised later could withhold a tally and write a false one for the same range. To expose that, a
// tally is recognizable by its hash alone: its first byte is zero, and that of no other record is.

const (
	// tallyInterval and tallyRecords limit how long a record stays uncounted.
	tallyInterval = 10 * time.Second
	tallyRecords  = 1 << 13
	// TallyDistance is the number of records within which a record's tally follows it, unless the node is overloaded.
	TallyDistance = 8 * tallyRecords

	// CauseRelaxed is the cause of the tallies of a log with Relaxed durability.
	CauseRelaxed = "relaxed"

	tallyResource = "records %d to %d"
	// applianceClass counts the appliance-level records. No tenant has this ID.
	applianceClass = "(appliance)"
)

var (
	tallyAction = string(rbac.TallyAudit)
	tallyMember = []byte(`,"action":"` + tallyAction + `"`)
)

// HasTallyMark reports whether a record with the given hash may be a tally.
func HasTallyMark(hash [HashBytes]byte) bool { return hash[0] == 0 }

// IsTally reports whether a record line is a tally.
func IsTally(line []byte) bool { return bytes.Contains(line, tallyMember) }

// adjustMark rewrites the line at b[from:] until its hash has the tally mark if and only if it is a tally. It does so by
// adding microseconds to the latency, which is needed for one in 256 ordinary records.
func adjustMark(b []byte, from int, sum [HashBytes]byte, r *Record, head *[hashHex]byte) ([]byte, [HashBytes]byte) {
	if HasTallyMark(sum) == r.tally {
		return b, sum
	}

	b = b[:len(b)-len(lineHash)-hashHex-len(lineEnd)]
	b = b[:bytes.LastIndexByte(b, ':')+1]
	latency := nextLatency(sha256.New().(resumableHash), b[from:], max(r.Latency.Microseconds(), 0), r.tally)
	b = strconv.AppendInt(b, latency, 10)
	return appendHash(b, from, head)
}

// resumableHash is a hash whose state can be saved and restored.
type resumableHash interface {
	hash.Hash
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// nextLatency returns the next higher latency that, appended to prefix, gives a hash with or without the tally mark.
// It hashes prefix only once, because a tally of up to 50 kB takes 256 attempts on average while all requests wait.
func nextLatency(h resumableHash, prefix []byte, latency int64, marked bool) int64 {
	_, _ = h.Write(prefix) // none of these calls fails with SHA-256
	state, _ := h.MarshalBinary()
	buffer := make([]byte, 0, HashBytes)

	for {
		latency++
		_ = h.UnmarshalBinary(state)
		_, _ = h.Write(strconv.AppendInt(buffer, latency, 10))
		if HasTallyMark([HashBytes]byte(h.Sum(buffer))) == marked {
			return latency
		}
	}
}

// tallyTag returns the label of a tenant in the tally whose range starts at the given record. Tags reveal no tenant ID
// and cannot be linked across tallies, except by a reader who already knows the ID.
func tallyTag(node string, first uint64, tenant string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "cryptoserve/1/audit-tally\n%s\n%d\n%s", node, first, tenant))
	return hex.EncodeToString(sum[:16])
}

// Audience returns who may read a record: its tenant, which is empty if it has none, and whether it is an
// appliance-level record.
func Audience(line []byte) (tenant []byte, appliance bool) {
	tenant = textAfter(line, `,"tenant":"`)
	return tenant, applianceLevel(tenant, textAfter(line, `,"kind":"`), actionOf(line))
}

// Tally is a parsed tally.
type Tally struct {
	Sequence    uint64 // of the tally itself
	First, Last uint64 // range that it counts

	node   string
	counts map[string]uint64 // by tag
}

// ParseTally parses a record line, and returns false if it is not a tally.
func ParseTally(text []byte) (Tally, bool) {
	if !IsTally(text) {
		return Tally{}, false
	}
	l, status := parseLine(text)
	t := Tally{Sequence: l.seq, node: string(l.node), counts: map[string]uint64{}}
	_, err := fmt.Sscanf(string(l.resource), tallyResource, &t.First, &t.Last)
	if status != lineValid || err != nil || !HasTallyMark(l.hash) || t.First == 0 || t.First > t.Last || t.Last >= t.Sequence {
		return Tally{}, false
	}
	for c := (cursor{b: l.batch}); c.i < len(c.b) && !c.stopped(); c.i++ { // skip the comma
		count := cursor{b: c.b, i: c.i + len("[")}
		_, tag := c.item(nil)
		t.counts[string(tag)] = count.size()
	}
	return t, true
}

// Count returns the number of a tenant's records in the range.
func (t *Tally) Count(tenant string) uint64 { return t.counts[tallyTag(t.node, t.First, tenant)] }

// ApplianceCount returns the number of appliance-level records in the range.
func (t *Tally) ApplianceCount() uint64 { return t.Count(applianceClass) }

// tallier is the state of Log.Tally.
type tallier struct {
	mu sync.Mutex
	// reader stays open, because finding a record means scanning its segment. It is nil before the first tally and
	// after an error.
	reader *Reader
	// first and last are the range of records that were read but are not in a tally yet, and counts their tenants.
	first, last uint64
	counts      map[string]*int
	// newest is the sequence number of the last tally since Open, or 0, and newestAt its time.
	newest   uint64
	newestAt time.Time
}

// RunTallies calls Tally periodically, and after every tallyRecords records, until ctx is canceled.
func (l *Log) RunTallies(ctx context.Context) {
	tick := time.NewTicker(tallyInterval)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.tallyDue:
		}
		err := l.Tally(ctx, time.Now())
		if err != nil && !failing && ctx.Err() == nil {
			l.cfg.Log.Warn("failed to write audit tally; will retry", "error", err)
		}
		failing = err != nil
	}
}

// Tally appends tallies with the given time for all records that have none, and waits until they are durable. It does
// nothing unless Config.Tallies is set.
func (l *Log) Tally(ctx context.Context, at time.Time) error {
	t := &l.tallier
	t.mu.Lock()
	defer t.mu.Unlock()
	if !l.cfg.Tallies {
		return nil
	}
	if err := t.run(ctx, l, at, l.Status().Sequence); err != nil {
		return errors.Join(err, t.reset())
	}
	return l.waitSynced(ctx, l.Status().Sequence)
}

// run appends the tallies for the uncounted records, at least up to the sequence number newest.
func (t *tallier) run(ctx context.Context, l *Log, at time.Time, newest uint64) error {
	if t.first == 0 {
		first, err := l.firstUncounted(ctx, newest)
		if err != nil {
			return err
		}
		t.first = first
	}
	if t.reader == nil {
		t.reader, t.last, t.counts = l.ReadFrom(t.first), t.first-1, map[string]*int{}
	}
	for t.last < newest {
		run, err := t.reader.Next(ctx, LinesBytes)
		if err != nil {
			return err
		}
		sequence := run.First
		for line := range bytes.Lines(run.Text) {
			if sequence != t.last+1 || sequence-t.first >= 2*tallyRecords || len(t.counts) >= MaxItems-1 {
				if err := t.flush(l, at); err != nil {
					return err
				}
				t.first = sequence
			}
			t.add(line)
			t.last = sequence
			sequence++
		}
	}
	return t.flush(l, at)
}

func (t *tallier) add(line []byte) {
	count := func(class []byte) {
		if n := t.counts[string(class)]; n != nil { // unlike an assignment, a lookup does not allocate the key
			*n++
		} else {
			t.counts[string(class)] = new(1)
		}
	}
	tenant, appliance := Audience(line)
	if len(tenant) > 0 {
		count(tenant)
	}
	if appliance && !IsTally(line) {
		count([]byte(applianceClass))
	}
}

// flush appends a tally for the records that were read, unless they are all tallies.
func (t *tallier) flush(l *Log, at time.Time) error {
	if len(t.counts) == 0 {
		return nil
	}
	r := &Record{
		Time: at, Kind: rbac.KindAppliance.String(), Source: "local", Action: tallyAction,
		Resource: fmt.Sprintf(tallyResource, t.first, t.last), Result: Success, tally: true,
	}
	if l.cfg.marksRelaxed() {
		r.Cause = CauseRelaxed
	}
	for class, n := range t.counts {
		r.Items = append(r.Items, Item{KeyID: tallyTag(l.cfg.Node, t.first, class), In: *n})
	}
	slices.SortFunc(r.Items, func(a, b Item) int { return strings.Compare(a.KeyID, b.KeyID) })
	receipt, err := l.Append(r)
	if err != nil {
		return err
	}

	t.newest = receipt.Sequence
	t.newestAt = at
	t.first = t.last + 1
	clear(t.counts)
	return nil
}

// reset closes the reader. The caller must hold t.mu.
func (t *tallier) reset() error {
	r := t.reader
	if t.reader = nil; r == nil {
		return nil
	}
	return r.Close()
}

// firstUncounted returns the record with which the next tally starts after a restart. An earlier release may have
// written ordinary records that have the tally mark. A range must not include those.
func (l *Log) firstUncounted(ctx context.Context, newest uint64) (first uint64, err error) {
	read := max(newest, TallyDistance) - TallyDistance
	r := l.ReadFrom(read + 1)
	defer func() { err = errors.Join(err, r.Close()) }()
	for first = read + 1; read < newest; {
		run, err := r.Next(ctx, LinesBytes)
		if err != nil {
			return 0, err
		}
		for line := range bytes.Lines(run.Text) {
			if t, ok := ParseTally(line); ok {
				first = max(first, t.Last+1)
			} else if hash, err := HashOf(line); err == nil && HasTallyMark(hash) {
				sequence, _ := sequenceOf(line)
				first = sequence + 1
			}
		}
		read = run.Last
	}
	return first, nil
}
