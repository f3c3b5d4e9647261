package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"slices"
	"time"

	"cryptoserve/engine/fault"
)

// Query says which records are wanted. An empty field matches all.
type Query struct {
	// Before is where a search goes on: it finds records with lower sequence numbers. 0 begins with the newest.
	Before uint64 `json:"before,omitempty"`
	// Sequence is that of the one record that is wanted.
	Sequence uint64 `json:"sequence,omitempty"`
	// Hash is the hash that this one must have, in hex. A record that was written anew does not count, whatever hash its line claims.
	Hash string    `json:"hash,omitempty"`
	From time.Time `json:"from,omitzero"` // inclusive
	To   time.Time `json:"to,omitzero"`   // exclusive
	// Tenant is whose records may be seen, and Appliance that those of the appliance itself may be too. An empty Tenant sees all.
	Tenant    string `json:"tenant,omitempty"`
	Appliance bool   `json:"appliance,omitempty"`

	RequestID string `json:"request_id,omitempty"`
	Subject   string `json:"subject,omitempty"`
	Action    string `json:"action,omitempty"`
	Context   string `json:"context,omitempty"`
	KeyID     string `json:"key_id,omitempty"` // also of an item
	Result    string `json:"result,omitempty"`
	Code      string `json:"code,omitempty"`
	// Actions are those of which one is wanted, and Except is the subject whose records are not. Older programs do not know them: see Only.
	Actions []string `json:"actions,omitempty"`
	Except  string   `json:"except,omitempty"`
	Limit   int      `json:"limit"` // how many records at most; 1 or more. Long ones end a search sooner
}

// Filter leaves out what a program found that does not know all fields of a query.
func (f *SearchResult) Filter(q *Query) {
	all := len(f.Records)
	oldest := earliest(f.Records)
	f.Records = slices.DeleteFunc(f.Records, func(e Entry) bool {
		return len(q.Actions) > 0 && !slices.Contains(q.Actions, e.Action) || q.Except != "" && e.Subject == q.Except
	})
	if f.Next > 0 && f.Reached.IsZero() && len(f.Records) < all {
		f.Reached = oldest // there is room for more records, which the next search finds
	}
}

// maxResultBytes is about how long the lines are that one search finds, whatever its limit: a batch can have 300 KB. An answer between nodes
// is a message of at most transport.MaxMessageBytes, 4 MiB.
const maxResultBytes = 2 << 20

// SearchResult is what a search found.
type SearchResult struct {
	Records []Entry `json:"records"` // the newest first
	// Next is Before for what follows; 0 when the whole log was searched.
	Next uint64 `json:"next,omitempty"`
	// Reached is the time from which on everything was searched, when the search ended before it found enough.
	Reached time.Time `json:"reached,omitzero"`
}

// Entry is a record as its line has it: from its values follow the bytes that its hash is made of.
type Entry struct {
	Version   int     `json:"v"`
	Sequence  uint64  `json:"seq"`
	Synced    uint64  `json:"synced"`
	Previous  string  `json:"prev"`
	Time      string  `json:"time"`
	Node      string  `json:"node"`
	RequestID string  `json:"request_id"`
	Tenant    string  `json:"tenant"`
	Subject   string  `json:"subject"`
	Kind      string  `json:"kind"`
	Source    string  `json:"source"`
	UserAgent string  `json:"user_agent"`
	Action    string  `json:"action"`
	Resource  string  `json:"resource"`
	Context   string  `json:"context"`
	KeyID     string  `json:"key_id"`
	Algorithm string  `json:"algorithm"`
	Format    int     `json:"format"`
	In        int64   `json:"in"`
	Out       int64   `json:"out"`
	Items     [][]any `json:"items"`
	Result    string  `json:"result"`
	Code      string  `json:"code"`
	Cause     string  `json:"cause"`
	Policies  string  `json:"policies"`
	LatencyUS int64   `json:"latency_us"`
	Hash      string  `json:"hash"`
}

// applianceActionPrefixes select the actions that concern the appliance rather than a tenant. What people look for in
// the log is not: it belongs to their tenant.
var applianceActionPrefixes = []string{"access.", "audit.remove", "backup.", "cluster.", "node.", "tenant."}

// search looks for the lines of a query. Lines have one fixed form in which no text can look like a field, so bytes tell.
type search struct {
	*Query

	needles   [][]byte // every line that is wanted has all of them; the rarest first
	terms     []uint64 // the same for an index
	actions   map[string]bool
	except    []byte
	keyID     [][]byte // a line that is wanted has one of them
	tenant    []byte
	remaining int      // how many lines are still wanted
	found     [][]byte // the newest lines of a segment, the oldest first
	size      int      // bytes of all lines found, in this segment and those before
	full      bool     // older lines have no room
}

func newSearch(q *Query) *search {
	s := &search{Query: q, remaining: q.Limit, tenant: appendString([]byte(`,"tenant":`), q.Tenant, maxString)}
	want := func(kind termKind, name, value string) {
		if value != "" {
			needle := appendString([]byte(name), value, maxString)
			s.needles = append(s.needles, needle)
			s.terms = append(s.terms, termOf(kind, unquoted(needle[len(name):])))
		}
	}
	want(inRequestID, `,"request_id":`, q.RequestID)
	want(inKey, ``, q.KeyID)
	want(inSubject, `,"subject":`, q.Subject)
	want(inCode, `,"code":`, q.Code)
	want(inContext, `,"context":`, q.Context)
	want(inAction, `,"action":`, q.Action)
	want(inResult, `,"result":`, q.Result)
	if !q.Appliance {
		want(inTenant, `,"tenant":`, q.Tenant)
	}
	if q.KeyID != "" {
		key := appendString(nil, q.KeyID, maxString)
		s.keyID = [][]byte{append([]byte(`,"key_id":`), key...), append([]byte(`,"resource":`), key...), append(append([]byte(`,`), key...), ']')}
	}
	if q.Except != "" {
		s.except = appendString([]byte(`,"subject":`), q.Except, maxString)
	}
	if len(q.Actions) > 0 {
		s.actions = map[string]bool{}
		for _, a := range q.Actions {
			s.actions[a] = true
		}
	}
	return s
}

// maxSearches is how many searches of a log run at once, for this node and for others: each reads as much as the disk gives.
const maxSearches = 2

// ErrBusy is what Log.Search returns when it had no turn in time.
var ErrBusy = &fault.Error{
	Kind: fault.RateLimited, Op: "audit.Search", RetryAfter: time.Second, Detail: "the audit log is being searched for others: try again in some seconds",
}

// Search returns matching records, newest first. If time runs out it reports how far it got.
// It finds every record whose Append has returned, also one that is not on the disk yet.
// It waits for its turn, and returns ErrBusy when that did not come in time.
func (l *Log) Search(ctx context.Context, q Query) (SearchResult, error) {
	end := searchDeadline(ctx)
	done, err := l.acquireSearch(ctx, end)
	if err != nil {
		return SearchResult{}, err
	}
	defer done()
	return searchUntil(ctx, end, l.cfg.Dir, &l.indexes, q)
}

// acquireSearch waits for a search slot and for pending records to be written. The search ends with a call of done.
func (l *Log) acquireSearch(ctx context.Context, end time.Time) (done func(), err error) {
	wait, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	select {
	case l.searches <- struct{}{}:
	case <-wait.Done():
		return nil, ErrBusy
	}
	l.mu.Lock()
	last := l.seq
	l.mu.Unlock()
	_ = l.waitSynced(ctx, last) // a log that can be written no more can still be read
	return func() { <-l.searches }, nil
}

func searchUntil(ctx context.Context, end time.Time, dir string, known *indexCache, q Query) (SearchResult, error) {
	refs, err := listSegments(dir)
	if err != nil {
		return SearchResult{}, err
	}
	if q.Sequence > 0 {
		q.Before, known = q.Sequence+1, nil // a record is found by its place alone
	}
	s, out := newSearch(&q), SearchResult{Records: []Entry{}}
	passed := false // a segment that was read began before the time that is wanted
	for _, ref := range slices.Backward(refs) {
		if q.Before > 0 && ref.first >= q.Before {
			continue
		}
		if out.Next > 0 && (ctx.Err() != nil || !time.Now().Before(end)) {
			return out, nil
		}
		index := known.lookup(ref, s)
		if index == nil && passed {
			break
		}
		began, err := s.segment(ref, index, &out)
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile, and so is all before it
			break
		}
		if err != nil {
			return SearchResult{}, err
		}
		if s.full && q.Sequence == 0 {
			out.Next, out.Reached = out.Records[len(out.Records)-1].Sequence, time.Time{}
			if len(out.Records) < q.Limit {
				out.Reached = earliest(out.Records)
			}
			return out, nil
		}
		if out.Next, out.Reached = ref.first, began; q.Sequence > 0 {
			break
		}
		passed = passed || !began.IsZero() && began.Before(q.From)
	}
	out.Next, out.Reached = 0, time.Time{}
	return out, nil
}

// defaultSearchTimeout is for a context without a deadline.
const defaultSearchTimeout = time.Minute

// searchDeadline returns when a search ends. A quarter of the time until the deadline of ctx is left for a segment that has just begun and for the
// answer: whoever waits until then, such as another node, would get nothing that comes later.
func searchDeadline(ctx context.Context) time.Time {
	now, left := time.Now(), defaultSearchTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = deadline.Sub(now)
	}
	return now.Add(left - left/4)
}

// flush moves what a segment had into the answer.
func (s *search) flush(to *SearchResult) error {
	for _, line := range slices.Backward(s.found) {
		var e Entry
		if err := json.Unmarshal(line, &e); err != nil {
			return err
		}
		to.Records = append(to.Records, e)
	}
	s.remaining -= len(s.found)
	s.found = nil
	s.full = s.full || s.remaining == 0 || s.size >= maxResultBytes
	return nil
}

// earliest returns the earliest time of records. After a step of the clock it need not be that of the oldest.
func earliest(records []Entry) (first time.Time) {
	for i := range records {
		at, _ := time.Parse(time.RFC3339Nano, records[i].Time) // the log wrote it
		if i == 0 || at.Before(first) {
			first = at
		}
	}
	return first
}

// searchBytes is how much of a segment is in memory at once. It has room for the longest line.
const searchBytes = 1 << 20

// segment moves what one segment has into the answer, and returns the time of its first record. An index says where to look; without one
// that is everywhere.
func (s *search) segment(ref segmentRef, index *candidates, to *SearchResult) (began time.Time, err error) {
	if index == nil {
		index = new(candidates)
	} else if index.end == wholeSegment && len(index.ranges) == 0 {
		return index.began, nil
	}
	file, size, err := ref.openCurrent()
	if err != nil {
		return time.Time{}, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	began = index.began
	if s.Sequence > 0 && !ref.compressed {
		near, err := nearRecord(file, size, s.Sequence)
		if err != nil {
			return began, err
		}
		if _, err = s.read(file, near); err != nil || len(s.found) > 0 {
			return began, errors.Join(err, s.flush(to))
		}
	}
	if index.end < size { // what the index does not have yet
		first, err := s.read(file, byteRange{index.end, size})
		if err == nil {
			err = s.flush(to)
		}
		if err != nil {
			return began, err
		}
		if index.end == 0 {
			began = first
		}
	}
	if s.full { // older records come next time
		return began, nil
	}
	if ref.compressed { // it can only be read from its beginning on
		for _, part := range index.ranges {
			if _, err := s.read(file, part); err != nil {
				return began, err
			}
		}
		return began, s.flush(to)
	}
	for _, part := range slices.Backward(index.ranges) {
		if s.full {
			break
		}
		if _, err = s.read(file, part); err == nil {
			err = s.flush(to)
		}
		if err != nil {
			return began, err
		}
	}
	return began, nil
}

// read looks through a part of a segment and returns the time of its first record.
func (s *search) read(file io.ReaderAt, part byteRange) (began time.Time, err error) {
	first := true
	return began, forEachChunk(file, part, func(lines []byte) {
		if first {
			began, first = firstTime(lines), false
		}
		s.lines(lines)
	})
}

// forEachChunk calls f with whole lines of a part of a segment that begins with one, some at a time, up to the end of what is written.
func forEachChunk(file io.ReaderAt, part byteRange, f func([]byte)) error {
	buffer := make([]byte, max(0, min(part.to-part.from, searchBytes)))
	for off := part.from; off < part.to; {
		b := buffer[:min(part.to-off, int64(len(buffer)))]
		if err := readFull(file, b, off); err != nil {
			return err
		}
		if end := bytes.IndexByte(b, 0); end >= 0 { // nothing is written behind it
			b, part.to = b[:end], off+int64(end)
		}
		whole := bytes.LastIndexByte(b, '\n') + 1
		if whole == 0 {
			return nil // a line that is being written
		}
		f(b[:whole])
		off += int64(whole)
	}
	return nil
}

// nearRecord returns a part of a plain segment in which the record with a number stands, if the segment is as it was written.
func nearRecord(file io.ReaderAt, size int64, wanted uint64) (byteRange, error) {
	at := byteRange{0, size}
	b := make([]byte, maxLine+maxHeader)
	for at.to-at.from > searchBytes {
		middle := (at.from + at.to) / 2
		b = b[:min(int64(cap(b)), size-middle)]
		if err := readFull(file, b, middle); err != nil {
			return at, err
		}
		n := bytes.IndexByte(b, '\n') + 1
		sequence, ok := sequenceOf(b[n:])
		if n == 0 || !ok || sequence > wanted {
			at.to = middle
		} else {
			at.from = middle + int64(n)
		}
	}
	at.to = min(at.to+int64(maxLine), size) // a line may begin before the middle and end behind it
	return at, nil
}

// sequenceOf returns the number of a record by the beginning of its line.
func sequenceOf(line []byte) (sequence uint64, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(lineStart+lineSeq))
	for _, digit := range rest {
		if digit < '0' || digit > '9' {
			break
		}
		sequence = sequence*10 + uint64(digit-'0')
	}
	return sequence, ok
}

func firstTime(part []byte) time.Time {
	_, rest, _ := bytes.Cut(part, []byte("\n")) // the header
	return timeOf(rest)
}

func timeOf(line []byte) time.Time {
	_, rest, _ := bytes.Cut(line, []byte(`,"time":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	at, err := time.Parse(time.RFC3339Nano, string(text))
	if err != nil {
		return time.Time{}
	}
	return at
}

// lines looks through whole lines. With a needle it jumps from one to the next.
func (s *search) lines(part []byte) {
	for len(part) > 0 {
		start := 0
		if len(s.needles) > 0 {
			at := bytes.Index(part, s.needles[0])
			if at < 0 {
				return
			}
			start = bytes.LastIndexByte(part[:at], '\n') + 1
		}
		end := start + bytes.IndexByte(part[start:], '\n') + 1
		if line := part[start:end]; s.matches(line) {
			s.found, s.size = append(s.found, bytes.Clone(line)), s.size+len(line)
			for len(s.found) > s.remaining || len(s.found) > 1 && s.size > maxResultBytes {
				s.size -= len(s.found[0])
				s.found, s.full = slices.Delete(s.found, 0, 1), true
			}
		}
		part = part[end:]
	}
}

func (s *search) matches(line []byte) bool {
	sequence, ok := sequenceOf(line)
	if !ok {
		return false // a header
	}
	for _, needle := range s.needles[min(1, len(s.needles)):] {
		if !bytes.Contains(line, needle) {
			return false
		}
	}
	if s.Before > 0 && sequence >= s.Before || s.Sequence > 0 && sequence != s.Sequence || !s.visible(line) || s.Hash != "" && !hasHash(line, s.Hash) {
		return false
	}
	if s.actions != nil && !s.actions[string(actionOf(line))] || s.except != nil && bytes.Contains(line, s.except) {
		return false
	}
	if s.keyID != nil && !slices.ContainsFunc(s.keyID, func(key []byte) bool { return bytes.Contains(line, key) }) {
		return false
	}
	if s.From.IsZero() && s.To.IsZero() {
		return true
	}
	at := timeOf(line)
	return !at.Before(s.From) && (s.To.IsZero() || at.Before(s.To))
}

// actionOf returns the action of a record.
func actionOf(line []byte) []byte {
	_, rest, _ := bytes.Cut(line, []byte(`,"action":"`))
	action, _, _ := bytes.Cut(rest, []byte(`"`))
	return action
}

// hasHash reports whether a line has this hash and is what it was made of.
func hasHash(line []byte, hash string) bool {
	hashed, rest, _ := bytes.Cut(line, []byte(lineHash))
	sum := hexOf(sha256.Sum256(hashed))
	return string(sum[:]) == hash && string(rest) == hash+lineEnd
}

// visible reports whether a record is one of the tenant, or of the appliance where that may be seen.
func (s *search) visible(line []byte) bool {
	if s.Tenant == "" || bytes.Contains(line, s.tenant) {
		return true
	}
	if !s.Appliance {
		return false
	}
	action := actionOf(line)
	return !bytes.Contains(line, []byte(`,"tenant":`)) ||
		slices.ContainsFunc(applianceActionPrefixes, func(begin string) bool { return bytes.HasPrefix(action, []byte(begin)) })
}
