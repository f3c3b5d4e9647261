package audit

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Change is the old and the new value of one field of a stored object. An empty value means that the field was unset.
type Change struct {
	Object string `json:"object"` // the object's type, such as "user"
	ID     string `json:"id"`
	Name   string `json:"name"` // the object's name at the time; may be empty
	Field  string `json:"field"`
	Old    string `json:"old"`
	New    string `json:"new"`
}

// ConcernsAppliance reports whether the records of an action are visible to appliance-wide roles, whatever their tenant.
func ConcernsAppliance(action string) bool {
	return slices.ContainsFunc(applianceActionPrefixes, func(p string) bool { return strings.HasPrefix(action, p) })
}

const (
	// maxValue is the maximum length of an old or new value, in bytes after escaping.
	maxValue = 32 << 10
	// changesBudget is the encoded size in bytes up to which SplitChanges fills a record.
	changesBudget = 32 << 10
	// maxChanges is the maximum length of a record's changes field. A record cannot have both items and changes, so
	// its two lines together fit in maxLine.
	maxChanges = maxItems - shortLine

	changesStart = `,"changes":[`
)

// changeMembers lists the members of an encoded Change, each with the punctuation before it and its size limit.
var changeMembers = [...]struct {
	key   string
	limit int
}{
	{`{"object":`, maxString}, {`,"id":`, maxString}, {`,"name":`, maxString}, {`,"field":`, maxString},
	{`,"old":`, maxValue}, {`,"new":`, maxValue},
}

// SplitChanges divides changes into parts that each fit in one record.
func SplitChanges(changes []Change) [][]Change {
	var parts [][]Change
	var text []byte
	first, size := 0, 0
	for i := range changes {
		text = appendChange(text[:0], &changes[i])
		if size += len(text) + 1; size > changesBudget && i > first {
			parts = append(parts, changes[first:i])
			first, size = i, len(text)+1
		}
	}
	if first < len(changes) {
		parts = append(parts, changes[first:])
	}
	return parts
}

func appendCommitIndex(b []byte, index uint64) []byte {
	if index == 0 {
		return b
	}
	return strconv.AppendUint(append(b, `,"commit_index":`...), index, 10)
}

func appendChanges(b []byte, changes []Change) []byte {
	if len(changes) == 0 {
		return b
	}
	b = append(b, changesStart...)
	for i := range changes {
		b = append(appendChange(b, &changes[i]), ',')
	}
	b[len(b)-1] = ']'
	return b
}

func appendChange(b []byte, c *Change) []byte {
	field, _ := FitField(c.Field)
	for i, s := range [...]string{c.Object, c.ID, c.Name, field, fitValue(c.Old), fitValue(c.New)} {
		b = appendString(append(b, changeMembers[i].key...), s, changeMembers[i].limit)
	}
	return append(b, '}')
}

// FitField returns the name of a changed field as the log records it. A name that is too long is shortened and ends in
// a digest, which keeps it distinct. The digest is empty if the name fits.
func FitField(name string) (recorded, digest string) {
	if fits(name, maxString) {
		return name, ""
	}

	sum := sha256.Sum256([]byte(name))
	digest = hex.EncodeToString(sum[:16])

	start := name[:min(len(name), maxString)]
	for !utf8.ValidString(start) || !fits(start+ellipsis+digest, maxString) {
		start = start[:len(start)-1]
	}
	return start + ellipsis + digest, digest
}

// fits reports whether s has at most limit bytes after escaping.
func fits(s string, limit int) bool {
	return len(s) <= limit/len(`\u0000`) || len(unquoted(appendString(nil, s, 2*limit))) <= limit
}

// fitValue replaces a value that is too long with its length and hash. A truncated value could pass for a different one.
func fitValue(s string) string {
	if fits(s, maxValue) {
		return s
	}
	return fmt.Sprintf("(omitted: %d bytes, SHA-256 %x)", len(s), sha256.Sum256([]byte(s)))
}

// changesFit reports whether the changes of r can be written in one line.
func changesFit(r *Record) bool {
	return len(r.Changes) == 0 || len(r.Items) == 0 && len(appendChanges(nil, r.Changes)) <= maxChanges
}

// commitIndex parses the value of a record's "commit_index" field.
func (c *cursor) commitIndex(l *line) {
	l.hasChanges = true
	if c.number() == 0 {
		c.fail()
	}
}

// changes parses the value of a record's "changes" field.
func (c *cursor) changes(l *line) {
	if l.items > 0 {
		c.fail()
	}
	l.hasChanges = true
	c.literal(`[`)
	for more := true; more; more = c.comma() {
		for _, m := range changeMembers {
			c.literal(m.key)
			c.text(m.limit)
		}
		c.literal(`}`)
	}
	c.literal(`]`)
}
