package sink

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// Format is how a record looks to a collector. The zero value is Native.
type Format uint8

// The formats.
const (
	Native Format = iota // the line of the log, by which the collector can check the chain
	ECS                  // Elastic Common Schema 8.11
	OCSF                 // Open Cybersecurity Schema Framework 1.6
)

var formatNames = [...]string{"native", "ecs", "ocsf"}

// ParseFormat returns the format of a name; an empty one is Native.
func ParseFormat(name string) (Format, error) {
	for f, known := range formatNames {
		if name == known || name == "" {
			return Format(f), nil
		}
	}
	return Native, fmt.Errorf("%q is none of %q", name, formatNames)
}

// encoder writes records in a format. One goroutine uses it.
type encoder struct {
	format  Format
	node    string    // whose log it is
	started time.Time // when the program started
	line    line
	text    []byte // of the record at hand, where it stands in a text
}

// append adds a record to b, without a newline.
func (e *encoder) append(b []byte, r *record) []byte {
	if r.tampered+r.rejected != "" {
		return e.appendError(b, r)
	}
	if e.format == Native {
		return append(b, r.line...)
	}
	if err := e.line.parse(r.line); err != nil {
		return e.appendError(b, r)
	}
	return appendRecord(b, e.format, &e.line)
}

// appendRecord adds a record in a format of others.
func appendRecord(b []byte, f Format, l *line) []byte {
	if f == OCSF {
		return appendOCSF(b, l)
	}
	return appendECS(b, l)
}

// appendError writes what a collector gets in place of a record, in every format: the line itself if somebody changed the log, since a collector is
// where that must be seen, and a stand-in for a record that it refuses.
func (e *encoder) appendError(b []byte, r *record) []byte {
	b = append(b, `{"@timestamp":"`...)
	b = timeOf(r.line).UTC().AppendFormat(b, time.RFC3339Nano)
	b = append(b, `","event":{"kind":"pipeline_error","module":"cryptoserve","dataset":"cryptoserve.audit","id":`...)
	b = appendText(b, e.node+"/"+strconv.FormatUint(r.sequence, 10))
	b = append(b, `,"sequence":`...)
	b = strconv.AppendUint(b, r.sequence, 10)
	if r.rejected != "" {
		b = appendText(append(b, `,"reason":`...), "refused: "+r.rejected)
		b = append(b, `,"hash":"`...)
		hash := hashOf(r.line)
		return append(hex.AppendEncode(b, hash[:]), `"}}`...)
	}
	b = appendText(append(b, `,"reason":`...), "changed: "+cmp.Or(r.tampered, errLine.Error()))
	b = appendText(append(b, `,"original":`...), string(r.line))
	return append(b, `}}`...)
}

// appendText writes a text of JSON.
func appendText(b []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // a string always can be
	return append(b, quoted...)
}
