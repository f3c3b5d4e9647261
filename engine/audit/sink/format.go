package sink

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// Format is the schema in which records are forwarded. The zero value is Native.
type Format uint8

// Supported formats.
const (
	Native Format = iota // the unmodified log line, so the collector can verify the hash chain
	ECS                  // Elastic Common Schema 8.11
	OCSF                 // Open Cybersecurity Schema Framework 1.6
)

var formatNames = [...]string{"native", "ecs", "ocsf"}

// ParseFormat returns the Format with the given name. The empty name means Native.
func ParseFormat(name string) (Format, error) {
	for f, known := range formatNames {
		if name == known || name == "" {
			return Format(f), nil
		}
	}
	return Native, fmt.Errorf("%q is not supported; use one of %q", name, formatNames)
}

// encoder encodes records in a Format. It is not safe for concurrent use.
type encoder struct {
	format  Format
	node    string    // the node that owns the log
	started time.Time // when the sink was created
	line    line
	text    []byte // scratch buffer for a record that is embedded in a JSON string
}

// append appends the encoded record to b, without a newline.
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

// appendRecord appends a record in ECS or OCSF format.
func appendRecord(b []byte, f Format, l *line) []byte {
	if f == OCSF {
		return appendOCSF(b, l)
	}
	return appendECS(b, l)
}

// appendError appends the error event that is sent in place of a record that was tampered with or that the collector
// rejected. The event has the same form in every output format. For a tampered record, the event contains the original
// line, so that the tampering is visible at the collector. For a rejected record, it contains only the record's hash.
// The reason field starts with "changed: " or "refused: " respectively; collectors may match on these prefixes.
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

// appendText appends text as a JSON string.
func appendText(b []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // cannot fail for a string
	return append(b, quoted...)
}
