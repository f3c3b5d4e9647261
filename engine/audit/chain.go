package audit

import (
	"bytes"
	"errors"
	"fmt"
)

// Chain checks lines outside of their log, in their order and as Log.Lines gives them. The headers between them are not needed: their bytes
// follow from the lines before. The zero Chain begins with any record of any node. One goroutine uses it.
type Chain struct {
	node string
	next uint64          // 0 before the first line
	prev [HashBytes]byte // of the line before
}

// Line is the place of a record in its log.
type Line struct {
	Node     string // empty when it is withheld
	Sequence uint64
	Hash     [HashBytes]byte
	// Prev is the hash that the line before has to have, unless a segment begins here. It is zero when the record is withheld.
	Prev [HashBytes]byte
	// Withheld says that there is no more of the record, so the hash is only a claim until the tree confirms it.
	Withheld bool
	// Time and Action are those of the record, as its line has them. They are part of the line.
	Time, Action []byte
}

// The ways in which a line is not what was written.
var (
	ErrInvalidLine = errors.New("this is not a line of an audit log, or not the line that was written: it does not match its hash")
	ErrBrokenChain = errors.New("it does not go on from the record before: one of both was changed")
)

// Next checks the line that follows, with its newline. After an error the chain is where it was.
func (c *Chain) Next(b []byte) (Line, error) {
	l, v := parseLine(b)
	line := Line{Node: string(l.node), Sequence: l.seq, Hash: l.hash, Prev: l.prev, Time: l.time, Action: l.action}
	if v != lineValid || l.header {
		if line, v = parseWithheld(b); v != lineValid {
			return Line{}, ErrInvalidLine
		}
	}
	switch {
	case c.next == 0:
	case !line.Withheld && c.node != "" && line.Node != c.node:
		return Line{}, fmt.Errorf("it is a record of node %s", line.Node)
	case line.Sequence > c.next:
		return Line{}, fmt.Errorf("record %d stands here, and %s is missing", line.Sequence, describeRange(c.next, line.Sequence-1))
	case line.Sequence < c.next:
		return Line{}, fmt.Errorf("record %d stands here, which was copied, moved or brought in", line.Sequence)
	case !line.Withheld && l.prev != c.prev && l.prev != c.header(line.Node):
		return line, ErrBrokenChain
	}
	if !line.Withheld {
		c.node = line.Node
	}
	c.next, c.prev = line.Sequence+1, line.Hash
	return line, nil
}

// NextSequence returns the number of the record that comes next, 0 before the first.
func (c *Chain) NextSequence() uint64 { return c.next }

// header returns the hash of the header of a segment that begins here.
func (c *Chain) header(node string) [HashBytes]byte {
	prev := hexOf(c.prev)
	_, hash := appendHash(appendHeaderStart(nil, node, c.next, &prev), 0, new([hashHex]byte))
	return hash
}

func describeRange(from, to uint64) string {
	if from == to {
		return fmt.Sprintf("record %d", from)
	}
	return fmt.Sprintf("each from %d to %d", from, to)
}

// parseWithheld reads what stands for a record that somebody may not see.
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

// LastLine returns the number of the last record in whole lines, or 0.
func LastLine(lines []byte) uint64 {
	lines = bytes.TrimSuffix(lines, []byte("\n"))
	sequence, _ := sequenceOf(lines[bytes.LastIndexByte(lines, '\n')+1:])
	return sequence
}
