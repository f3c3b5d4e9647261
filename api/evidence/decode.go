package evidence

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
)

// decodeRecords is like mergeRecords, but decodes the lines and joins each values line to its record. If skip is not
// nil, it selects lines to leave out.
func (x *exporter) decodeRecords(skip func(line []byte, at time.Time) bool, do func(*wire.AuditRecord) error) error {
	joiner := newValuesJoiner(do)
	err := x.mergeRecords(func(line []byte, at time.Time) error {
		if skip != nil && skip(line, at) {
			return nil
		}
		r, err := decodeRecord(line)
		if err != nil {
			return err
		}
		return joiner.add(r)
	})
	if err != nil {
		return err
	}
	return joiner.flush()
}

// valuesJoiner joins each values line to its record, and passes the records on.
type valuesJoiner struct {
	pending map[string]*wire.AuditRecord // values lines by node
	do      func(*wire.AuditRecord) error
}

func newValuesJoiner(do func(*wire.AuditRecord) error) valuesJoiner {
	return valuesJoiner{map[string]*wire.AuditRecord{}, do}
}

func (j valuesJoiner) add(r *wire.AuditRecord) error {
	if v := j.pending[r.Node]; v != nil {
		delete(j.pending, r.Node)
		if v.Sequence+1 == r.Sequence && v.Action == audit.ValuesAction(r.Action) && v.Time == r.Time {
			r.Changes, r.CommitIndex = v.Changes, v.CommitIndex
		} else if err := j.do(v); err != nil { // its record was lost in a crash
			return err
		}
	}
	if audit.IsValuesAction(r.Action) {
		j.pending[r.Node] = r
		return nil
	}
	return j.do(r)
}

// flush passes on the values lines that end a log.
func (j valuesJoiner) flush() error {
	defer clear(j.pending)
	for _, node := range slices.Sorted(maps.Keys(j.pending)) {
		if err := j.do(j.pending[node]); err != nil {
			return err
		}
	}
	return nil
}

func decodeRecord(line []byte) (*wire.AuditRecord, error) {
	r := new(wire.AuditRecord)
	if !bytes.ContainsRune(line, '\\') && decodeFlat(string(line), r) {
		return r, nil
	}
	*r = wire.AuditRecord{}
	return r, json.Unmarshal(line, r)
}

// decodeFlat decodes a line without escapes, and reports whether it knew every member. Nearly all lines are that
// simple, and encoding/json would take most of the time of a verification.
func decodeFlat(line string, r *wire.AuditRecord) bool {
	rest, ok := strings.CutPrefix(line, `{"`)
	for ok {
		var name, value string
		if name, rest, ok = strings.Cut(rest, `":`); !ok {
			return false
		}
		if text, quoted := strings.CutPrefix(rest, `"`); quoted {
			field := textField(r, name)
			if value, rest, ok = strings.Cut(text, `"`); !ok || field == nil {
				return false
			}
			*field = value
		} else if name == "items" {
			if r.Items, rest, ok = cutItems(rest); !ok {
				return false
			}
		} else {
			end := max(strings.IndexByte(rest, ','), 0)
			if value, rest = rest[:end], rest[end:]; !setNumber(r, name, value) {
				return false
			}
		}
		rest, ok = strings.CutPrefix(rest, `,"`)
	}
	return rest == "}\n"
}

func textField(r *wire.AuditRecord, name string) *string {
	fields := [...]*string{
		&r.Previous, &r.Time, &r.Node, &r.RequestID, &r.Tenant, &r.Subject, &r.Kind, &r.Credential, &r.Source,
		&r.Workload, &r.UserAgent, &r.Action, &r.Resource, &r.Context, &r.KeyID, &r.Algorithm, &r.Result, &r.Code,
		&r.Cause, &r.Policies, &r.Hash,
	}
	if i := slices.Index(textMembers, name); i >= 0 {
		return fields[i]
	}
	return nil
}

// textMembers are the names of the fields in textField, in the same order.
var textMembers = []string{
	"prev", "time", "node", "request_id", "tenant", "subject", "kind", "credential", "source",
	"workload", "user_agent", "action", "resource", "context", "key_id", "algorithm", "result", "code",
	"cause", "policies", "hash",
}

func setNumber(r *wire.AuditRecord, name, value string) bool {
	n, err := strconv.ParseUint(value, 10, 31)
	switch name {
	case "v":
		r.Version = int(n)
	case "seq":
		r.Sequence, err = strconv.ParseUint(value, 10, 64)
	case "synced":
		r.Synced, err = strconv.ParseUint(value, 10, 64)
	case "format":
		r.Format = int(n)
	case "in":
		r.In = int64(n)
	case "out":
		r.Out = int64(n)
	case "latency_us":
		r.LatencyUS = int64(n)
	default:
		return false
	}
	return err == nil
}
