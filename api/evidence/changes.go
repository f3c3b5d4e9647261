package evidence

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
)

// Point is a position in a cluster's history. A zero field does not restrict it.
type Point struct {
	Time  time.Time
	Index uint64 // Raft log index
}

// ChangeLog collects the changes after a point. Each node's records must arrive in order. It verifies nothing.
type ChangeLog struct {
	after  Point
	joiner valuesJoiner
	nodes  map[string]*nodeChanges
}

type nodeChanges struct {
	LogExtent

	changes    []Change
	started    map[string]*wire.AuditRecord // requests without an outcome so far
	values     map[valuesKey]Change         // change.values records without an outcome so far
	before     uint64                       // the last record whose commit index shows that it precedes the point
	newHistory []*wire.AuditRecord          // records that begin a history
}

// valuesKey identifies the change that a change.values record belongs to.
type valuesKey struct {
	request, action string
	index           uint64
}

// Change is a record, followed by the change.values records that belong to it.
type Change []*wire.AuditRecord

// LogExtent is the part of a node's log that was read.
type LogExtent struct {
	Node        string
	First, Last time.Time
	Omitted     Omission
}

// NewChangeLog returns an empty ChangeLog.
func NewChangeLog(after Point) *ChangeLog {
	l := &ChangeLog{after: after, nodes: map[string]*nodeChanges{}}
	l.joiner = newValuesJoiner(l.add)
	return l
}

// ReadExport reads the directory of an export.
func (l *ChangeLog) ReadExport(dir string) error {
	f, err := openExportDir(dir)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // read-only
	m, err := f.readManifest()
	if err != nil {
		return err
	}
	x := exporter{dir: f, manifest: m}
	return x.decodeRecords(nil, l.add)
}

// Write reads whole lines as a node wrote them.
func (l *ChangeLog) Write(lines []byte) (int, error) {
	for line := range bytes.Lines(lines) {
		r, err := decodeRecord(line)
		if err == nil {
			err = l.joiner.add(r)
		}
		if err != nil {
			return 0, err
		}
	}
	return len(lines), nil
}

// ReadJSON reads a sequence or an array of records, with any spacing.
func (l *ChangeLog) ReadJSON(from io.Reader) error {
	buffered := bufio.NewReader(from)
	start, _ := buffered.Peek(buffered.Size()) // the decoder reports errors
	isArray := bytes.HasPrefix(bytes.TrimSpace(start), []byte("["))
	d := json.NewDecoder(buffered)
	if isArray {
		_, _ = d.Token() // the bracket
	}
	n := 0
	for ; d.More(); n++ {
		r := new(wire.AuditRecord)
		err := d.Decode(r)
		if err == nil {
			err = l.joiner.add(r)
		}
		if err != nil {
			return fmt.Errorf("record %d: %w", n+1, err)
		}
	}
	if isArray {
		if _, err := d.Token(); err != nil {
			return fmt.Errorf("the array is truncated after record %d", n)
		}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("unreadable data after record %d", n)
	}
	if n == 0 {
		return errors.New("there are no records")
	}
	return l.joiner.flush()
}

func (l *ChangeLog) add(r *wire.AuditRecord) error {
	at, err := time.Parse(time.RFC3339Nano, r.Time)
	if err != nil || r.Node == "" || r.Sequence == 0 || r.Action == "" || r.Result == "" {
		return errors.New("an audit record needs seq, node, action, result and an RFC 3339 time")
	}
	n := l.nodes[r.Node]
	if n == nil {
		n = &nodeChanges{
			LogExtent: LogExtent{Node: r.Node, First: at},
			started:   map[string]*wire.AuditRecord{}, values: map[valuesKey]Change{},
		}
		l.nodes[r.Node] = n
	}
	if at.After(n.Last) {
		n.Last = at
	}
	if r.CommitIndex != 0 && r.CommitIndex <= l.after.Index {
		n.before = r.Sequence
	}
	if beginsHistory(r) {
		n.newHistory = append(n.newHistory, r)
	}
	mutating := rbac.Action(r.Action).Mutating()
	outcome := OutcomeOf(r)
	tookEffect := r.Result == audit.Success.String() && !outcome.WroteNothing() && outcome != audit.OutcomeRequested
	request := r.RequestID + " " + r.Action
	delete(n.started, request)
	key := valuesKey{r.RequestID, r.Action, r.CommitIndex}
	switch {
	case at.Before(l.after.Time):
	case r.Action == string(rbac.ChangeValues):
		key.action = r.Cause
		n.values[key] = append(n.values[key], r)
	case mutating && r.Result == audit.Started.String():
		n.started[request] = r
	// Values also reveal side effects and partial failures.
	case mutating && tookEffect, len(r.Changes) > 0, len(n.values[key]) > 0:
		n.collect(append(Change{r}, n.values[key]...), l.after.Index)
		delete(n.values, key)
	}
	return nil
}

// collect keeps a change, or only counts it if its commit index is at most the given one.
func (n *nodeChanges) collect(c Change, index uint64) {
	if r := c[0]; r.CommitIndex != 0 && r.CommitIndex <= index {
		n.Omitted.add(timeOf(r))
		return
	}
	n.changes = append(n.changes, c)
}

// Finish returns the changes in time order, and the extent of each log. A change whose outcome is not in the log has
// the result "started". One without a commit index is included unless its node's log shows that it precedes the point.
// Call it once.
func (l *ChangeLog) Finish() (changes []Change, logs []LogExtent, err error) {
	err = l.joiner.flush()
	for _, node := range slices.Sorted(maps.Keys(l.nodes)) {
		n := l.nodes[node]
		for _, r := range n.started {
			changes = append(changes, Change{r})
		}
		for _, c := range n.values {
			n.collect(c, l.after.Index)
		}
		for _, c := range n.changes {
			if r := c[0]; r.CommitIndex != 0 || r.Sequence > n.before {
				changes = append(changes, c)
			} else {
				n.Omitted.add(timeOf(r))
			}
		}
		logs = append(logs, n.LogExtent)
	}
	slices.SortFunc(changes, func(a, b Change) int { return compareRecords(a[0], b[0]) })
	return changes, logs, err
}

func compareRecords(a, b *wire.AuditRecord) int {
	return cmp.Or(timeOf(a).Compare(timeOf(b)), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Sequence, b.Sequence))
}

func timeOf(r *wire.AuditRecord) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, r.Time) // add has checked it
	return at
}

// ReachesPoint reports whether any record shows that the input begins before the point.
func (l *ChangeLog) ReachesPoint() bool {
	for _, n := range l.nodes {
		if n.before != 0 || !n.First.After(l.after.Time) {
			return true
		}
	}
	return false
}

// String returns a line for the change, and an indented line for each old and new value.
func (c Change) String() string {
	r := c[0]
	action, about := r.Action, cmp.Or(r.About(), r.Cause)
	if onlyValues(r) {
		action, about = cmp.Or(r.Cause, r.Action), "(values only)"
	}
	line := fmt.Sprintf("%s  %s %s  by %s  tenant %s  on %s", r.Time, action, about,
		cmp.Or(r.Subject, "-"), cmp.Or(r.Tenant, "-"), r.Node)
	if r.CommitIndex != 0 {
		line += fmt.Sprintf("  index %d", r.CommitIndex)
	}
	if r.Result != audit.Success.String() {
		line += "  (" + r.Result + "; may have taken effect)"
	}
	lines := []string{printable(line)}
	tenant := r.Tenant
	for _, part := range c {
		if part.Tenant != tenant {
			tenant = part.Tenant
			lines = append(lines, "  in tenant "+printable(cmp.Or(tenant, "-"))+":")
		}
		lines = appendValues(lines, part.Changes)
	}
	return strings.Join(lines, "\n")
}

func appendValues(lines []string, values []wire.AuditChange) []string {
	for _, c := range values {
		object := strings.TrimSpace(c.Object + " " + c.Name)
		if c.ID != c.Name {
			object += " (" + c.ID + ")"
		}
		lines = append(lines, fmt.Sprintf("    %s %q -> %q", printable(object+": "+c.Field), c.Old, c.New))
	}
	return lines
}

// printable keeps text from a log from adding lines or controlling the terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

func (e LogExtent) String() string {
	return fmt.Sprintf("%s: read from %s to %s; later changes are unknown", printable(e.Node), formatTime(e.First),
		formatTime(e.Last))
}
