package evidence

import (
	"bufio"
	"errors"
	"io"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/sys/atomicfile"
)

// hashesName is the file that holds the hash of each exported log line. An exported Merkle tree tile can show only that
// one of 256 lines was rewritten. The per-line hashes identify which one.
const hashesName = "hashes"

// writeHashes writes the hashes file for a node's exported lines.
func (f exportDir) writeHashes(node string) (err error) {
	r, err := f.lines(node)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	name := node + "/" + hashesName
	file, err := atomicfile.New(name, f.replaceOptions(name))
	if err != nil {
		return err
	}
	defer file.Discard()
	w := bufio.NewWriterSize(file, lineBufferBytes)
	for {
		var hash [audit.HashBytes]byte
		line, err := r.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			hash, err = audit.HashOf(line)
		}
		if err != nil {
			return err
		}
		_, _ = w.Write(hash[:]) // Flush reports errors
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return file.Commit()
}

// readLeaves reads a range of Merkle tree leaves from a node's file of line hashes. Index 0 is the first exported line.
// The leaves are untrusted until they are verified against the signed tree.
func (f exportDir) readLeaves(node string, first, count int64) (leaves []tlog.Hash, err error) {
	file, err := f.Open(node + "/" + hashesName)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	text := make([]byte, count*audit.HashBytes)
	if _, err := file.ReadAt(text, first*audit.HashBytes); err != nil {
		return nil, err
	}
	for ; len(text) > 0; text = text[audit.HashBytes:] {
		leaves = append(leaves, tlog.RecordHash(text[:audit.HashBytes]))
	}
	return leaves, nil
}
