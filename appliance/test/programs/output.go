package programs

import (
	"io"
	"strings"
	"sync"
)

// Buffer collects the output of processes. It is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

const maxUnreadLines = 4096

// ToLines returns a standard output for one command, which Start connects to Process.Lines. While 4096 lines are
// unread, it discards further ones, so that the process never blocks.
func ToLines() io.Writer { return &lineSplitter{lines: make(chan string, maxUnreadLines)} }

type lineSplitter struct {
	lines   chan string
	partial string // the start of the next line
}

func (s *lineSplitter) Write(p []byte) (int, error) {
	parts := strings.Split(s.partial+string(p), "\n")
	s.partial = parts[len(parts)-1]
	for _, line := range parts[:len(parts)-1] {
		s.send(line)
	}
	return len(p), nil
}

func (s *lineSplitter) send(line string) {
	select {
	case s.lines <- line:
	default:
	}
}

func (s *lineSplitter) finish() {
	if s.partial != "" {
		s.send(s.partial)
	}
	close(s.lines)
}
