package evidence

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	// partBytes is the size at which an exported log continues in a new file, called a part. It keeps files manageable
	// for file systems and editors.
	partBytes = 128 << 20
	// lineBufferBytes is the size of the I/O buffers for log files. It is larger than the longest audit log line.
	lineBufferBytes = 1 << 20
)

func partName(node string, first uint64) string {
	return fmt.Sprintf("%s/%020d%s", node, first, linesSuffix)
}

// firstSequence returns the sequence number of the first record in an exported log file, which it parses from the
// file's name.
func firstSequence(part string) uint64 {
	n, _ := strconv.ParseUint(strings.TrimSuffix(path.Base(part), linesSuffix), 10, 62) // 0 if invalid
	return n
}

func isPart(name string) bool { return partName(path.Dir(name), firstSequence(name)) == name }

// parts returns a node's log files in order.
func (f exportDir) parts(node string) ([]string, error) {
	entries, err := fs.ReadDir(f.FS(), node)
	var list []string
	for _, e := range entries { // sorted by name
		if name := path.Join(node, e.Name()); isPart(name) {
			list = append(list, name)
		}
	}
	return list, err
}

// linePosition is the location of a line.
type linePosition struct {
	file string
	line int // 1-based
	end  int64
}

func (p linePosition) String() string {
	return fmt.Sprintf("%s, line %d", filepath.FromSlash(p.file), p.line)
}

// lineReader reads lines from a sequence of part files.
type lineReader struct {
	dir      exportDir
	parts    []string // not yet opened
	file     *os.File
	buffer   *bufio.Reader
	position linePosition // of the last line read
}

func (f exportDir) lines(node string) (*lineReader, error) {
	parts, err := f.parts(node)
	return &lineReader{dir: f, parts: parts}, err
}

// next returns the next line with its newline, or io.EOF. The line is valid until the next call.
func (r *lineReader) next() ([]byte, error) {
	for {
		if r.file == nil {
			if len(r.parts) == 0 {
				return nil, io.EOF
			}
			var err error
			if r.file, err = r.dir.Open(r.parts[0]); err != nil {
				return nil, err
			}
			r.position, r.parts = linePosition{file: r.parts[0]}, r.parts[1:]
			if r.buffer == nil {
				r.buffer = bufio.NewReaderSize(nil, lineBufferBytes)
			}
			r.buffer.Reset(r.file)
		}
		line, err := r.buffer.ReadSlice('\n')
		if len(line) > 0 {
			r.position.line++
			r.position.end += int64(len(line))
			if errors.Is(err, io.EOF) || errors.Is(err, bufio.ErrBufferFull) { // chain verification reports the partial line
				err = nil
			}
			return line, err
		}
		if !errors.Is(err, io.EOF) {
			return nil, err
		}
		if err := r.close(); err != nil {
			return nil, err
		}
	}
}

func (r *lineReader) close() error {
	if r.file == nil {
		return nil
	}
	err := r.file.Close()
	r.file = nil
	return err
}
