package evidence

import (
	"bufio"
	"errors"
	"io"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/sys/atomicfile"
)

// hashesName is the file with the hashes of a node's lines. The tiles in an export prove 256 lines at once: they tell that one of them was written
// anew, and these tell which.
const hashesName = "hashes"

// writeHashes writes the hashes of the lines that are there.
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
		_, _ = w.Write(hash[:]) // Flush has its error
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return file.Commit()
}

// readLeaves returns some leaves as they were when the export was made. Nobody vouches for them but the tree. The first of all is that of the first line.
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
