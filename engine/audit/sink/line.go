package sink

import (
	"bytes"
	"errors"
	"time"
)

// record is a log line, without its newline, that is waiting to be forwarded.
type record struct {
	sequence uint64
	line     []byte
	// tampered describes the detected tampering. It is empty if the line matches its hash and chains to the previous
	// line.
	tampered string
	// rejected is the collector's error response if it rejected the record repeatedly. If it is set, a placeholder
	// event is sent instead of the record.
	rejected string
}

// These constants identify the JSON members of a log line that the output formats use, in the order in which they
// appear in the line.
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

// line is an audit log line split into its JSON members. The values are raw JSON, including quotes and escapes. Every
// output format copies them verbatim, so a value cannot inject fields into the output.
type line struct {
	value [members][]byte // nil when absent
	// others holds the remaining members, such as those added by later versions, each as `"name":value`.
	others [][]byte
}

var errLine = errors.New("malformed audit record; run 'cryptoserved audit verify DIR' on the audit directory")

// parse splits a line into members. It relies on the canonical encoding of package audit: no whitespace and a fixed
// member order.
func (l *line) parse(b []byte) error {
	l.value, l.others = [members][]byte{}, l.others[:0]
	next := 0
	for i := 1; i < len(b); i++ { // i is just past the opening brace or a comma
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

// text returns a string member without its quotes, or nil if it is absent.
func (l *line) text(member int) []byte {
	if v := l.value[member]; len(v) >= 2 {
		return v[1 : len(v)-1]
	}
	return nil
}

// other returns the value of one of the remaining members, or nil. key includes the quotes and the colon.
func (l *line) other(key string) []byte {
	for _, member := range l.others {
		if len(member) > len(key) && string(member[:len(key)]) == key {
			return member[len(key):]
		}
	}
	return nil
}

// timeOf returns a record's timestamp, or the current time if it cannot be parsed.
func timeOf(text []byte) time.Time {
	var l line
	if l.parse(text) == nil {
		if at, err := time.Parse(time.RFC3339Nano, string(l.text(memberTime))); err == nil {
			return at
		}
	}
	return time.Now()
}

// endOfText returns the offset just past the JSON string that starts at i, or -1.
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

// endOfValue returns the offset just past the string, number or array that starts at i, or -1. The value may be an
// object member or an array element.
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
