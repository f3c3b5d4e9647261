package audit

import (
	"bytes"
	"errors"
	"fmt"
)

// Chain verifies the hash chain of exported audit lines, in the order that Log.Lines returns them. An export omits the
// header line of each segment file, so Chain recomputes the header from the preceding record. The zero Chain accepts
// any record of any node as its first line. A Chain is not safe for concurrent use.
type Chain struct {
	node string
	next uint64          // 0 before the first line
	prev [HashBytes]byte // hash of the previous line
}

// Line identifies a record's position in its log.
type Line struct {
	Node     string // empty if the record is withheld
	Sequence uint64
	Hash     [HashBytes]byte
	// Prev is the hash of the previous record, or of the segment header if this record starts a segment. It is zero if
	// the record is withheld.
	Prev [HashBytes]byte
	// Withheld reports that the caller may not see the record, so the line holds only its sequence number and hash.
	// Chain cannot verify that hash; it must be checked against the Merkle tree.
	Withheld bool
	// Time and Action are the raw field values of the record. They share memory with the input line.
	Time, Action []byte

	Fields
}

// Errors returned by Chain.Next.
var (
	ErrInvalidLine = errors.New("the line is not a valid audit record or does not match its hash")
	ErrBrokenChain = errors.New("the record does not chain to the previous record: one of the two records was modified")
)

// Next verifies the next line, which must include its newline. After an error, the chain is unchanged.
func (c *Chain) Next(b []byte) (Line, error) {
	l, v := parseLine(b)
	line := Line{Node: string(l.node), Sequence: l.seq, Hash: l.hash, Prev: l.prev, Time: l.time, Action: l.action}
	line.Fields = l.fields()
	if v != lineValid || l.header {
		if line, v = parseWithheld(b); v != lineValid {
			return Line{}, ErrInvalidLine
		}
	}
	switch {
	case c.next == 0:
	case !line.Withheld && c.node != "" && line.Node != c.node:
		return Line{}, fmt.Errorf("the record belongs to another node (%s)", line.Node)
	case line.Sequence > c.next:
		return Line{}, fmt.Errorf("found record %d; missing %s", line.Sequence, describeRange(c.next, line.Sequence-1))
	case line.Sequence < c.next:
		return Line{}, fmt.Errorf("record %d is out of order: it was duplicated, moved or inserted", line.Sequence)
	case !line.Withheld && l.prev != c.prev && l.prev != c.header(line.Node):
		return line, ErrBrokenChain
	}
	if !line.Withheld {
		c.node = line.Node
	}
	c.next, c.prev = line.Sequence+1, line.Hash
	return line, nil
}

// NextSequence returns the expected sequence number of the next record, or 0 before the first record.
func (c *Chain) NextSequence() uint64 { return c.next }

// header returns the hash that the segment header would have if the next record started a new segment.
func (c *Chain) header(node string) [HashBytes]byte {
	prev := hexOf(c.prev)
	_, hash := appendHash(appendHeaderStart(nil, node, c.next, &prev), 0, new([hashHex]byte))
	return hash
}

func describeRange(from, to uint64) string {
	if from == to {
		return fmt.Sprintf("record %d", from)
	}
	return fmt.Sprintf("records %d to %d", from, to)
}

// parseWithheld parses the placeholder line for a record that the caller is not permitted to see.
func parseWithheld(b []byte) (Line, parseStatus) {
	c := cursor{b: b}
	l := Line{Withheld: true}
	c.literal(lineStart + lineSeq)
	l.Sequence = c.number()
	c.literal(lineHash)
	c.hash(&l.Hash)
	c.literal(lineEnd)
	if c.stopped() || c.i != len(b) || l.Sequence == 0 {
		return Line{}, lineInvalid
	}
	return l, lineValid
}

// LastLine returns the sequence number of the last record in lines, or 0 if there is none. The input must consist of
// complete lines.
func LastLine(lines []byte) uint64 {
	lines = bytes.TrimSuffix(lines, []byte("\n"))
	sequence, _ := sequenceOf(lines[bytes.LastIndexByte(lines, '\n')+1:])
	return sequence
}
