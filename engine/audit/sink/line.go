package sink

import (
	"bytes"
	"errors"
	"time"
)

// record is a record as the log has it: a line without its newline.
type record struct {
	sequence uint64
	line     []byte
	// tampered says how somebody is known to have changed the log here; empty when the line goes on from the one before and has its own hash.
	tampered string
	// rejected is what the collector answered to the record again and again: it gets a stand-in.
	rejected string
}

// The members of a line that some format has a place for, in the order of the line.
const (
	memberSequence = iota
	memberPrevious
	memberTime
	memberNode
	memberRequestID
	memberTenant
	memberSubject
	memberKind
	memberSource
	memberUserAgent
	memberAction
	memberResource
	memberContext
	memberKeyID
	memberItems
	memberResult
	memberCode
	memberCause
	memberLatency
	memberHash
	members
)

var memberNames = [members]string{
	"seq", "prev", "time", "node", "request_id", "tenant", "subject", "kind", "source", "user_agent", "action", "resource", "context", "key_id", "items",
	"result", "code", "cause", "latency_us", "hash",
}

// line is a line taken apart. Values stand as they do there: text with its quotes and escapes, which every format of ours takes over, so that
// no text can become anything else.
type line struct {
	value [members][]byte // nil when absent
	// others are the members that no format knows, such as those of later versions, each as `"name":value`.
	others [][]byte
}

var errLine = errors.New("a record does not have the form of this log: run 'cryptoserved audit verify' on its folder")

// parse takes a line apart. It relies on the form that package audit writes: no spaces, and members in a fixed order.
func (l *line) parse(b []byte) error {
	l.value, l.others = [members][]byte{}, l.others[:0]
	next := 0
	for i := 1; i < len(b); i++ { // behind the brace, then behind each comma
		name := endOfText(b, i)
		if name < 0 || name == len(b) || b[name] != ':' {
			return errLine
		}
		end := endOfValue(b, name+1)
		if end <= name+1 || end == len(b) || b[end] != ',' && b[end] != '}' {
			return errLine
		}
		known := next
		for known < members && memberNames[known] != string(b[i+1:name-1]) {
			known++
		}
		if known < members {
			l.value[known], next = b[name+1:end], known+1
		} else {
			l.others = append(l.others, b[i:end])
		}
		i = end
	}
	for _, needed := range []int{memberSequence, memberTime, memberNode, memberResult, memberHash} {
		if l.value[needed] == nil {
			return errLine
		}
	}
	return nil
}

// text returns what stands between the quotes of a member; empty when it is absent.
func (l *line) text(member int) []byte {
	if v := l.value[member]; len(v) >= 2 {
		return v[1 : len(v)-1]
	}
	return nil
}

// timeOf returns when a record was written; now if it does not say so.
func timeOf(text []byte) time.Time {
	var l line
	if l.parse(text) == nil {
		if at, err := time.Parse(time.RFC3339Nano, string(l.text(memberTime))); err == nil {
			return at
		}
	}
	return time.Now()
}

// endOfText returns the place behind the text whose first quote is at i, or -1.
func endOfText(b []byte, i int) int {
	if i >= len(b) || b[i] != '"' {
		return -1
	}
	for i++; ; i++ {
		n := bytes.IndexByte(b[i:], '"')
		if n < 0 {
			return -1
		}
		i += n
		escapes := i
		for b[escapes-1] == '\\' {
			escapes--
		}
		if (i-escapes)%2 == 0 {
			return i + 1
		}
	}
}

// endOfValue returns the place behind the text, number or list at i, or -1. What is around it may be a list, too.
func endOfValue(b []byte, i int) int {
	if i < len(b) && b[i] == '"' {
		return endOfText(b, i)
	}
	for depth := 0; i >= 0 && i < len(b); {
		switch b[i] {
		case '"':
			i = endOfText(b, i)
			continue
		case '[':
			depth++
		case ']':
			if depth == 0 {
				return i
			}
			depth--
		case ',', '}':
			if depth == 0 {
				return i
			}
		}
		i++
	}
	return -1
}
