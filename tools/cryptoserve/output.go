package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// sink is the destination of a command's result. Output normally becomes visible only on Commit. The exception is a
// streamSink, which starts writing earlier once its buffer is full.
type sink interface {
	io.Writer
	Commit() error
	// Discard drops uncommitted output. It does nothing after Commit.
	Discard()
}

// openSink opens the output before a request is sent, so that an unwritable destination fails early. An empty name
// means standard output. Symbolic links are followed. Regular files are replaced; other file types are written to
// directly.
func (a *app) openSink(name string) (sink, error) {
	if name == "" {
		return &streamSink{out: a.stdout}, nil
	}
	out, err := a.openOutput(name)
	if err != nil {
		return nil, fmt.Errorf("write %s: %w", name, withoutPath(err))
	}
	return out, nil
}

func (a *app) openOutput(name string) (sink, error) {
	info, err := os.Stat(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	exists := err == nil
	if exists && info.IsDir() {
		return nil, &hintError{err: errors.New("is a directory"), hint: "specify a file path"}
	}
	place, linked, err := followLinks(name)
	if err != nil {
		return nil, err
	}
	if number := descriptor(place); number >= 0 {
		return a.openDescriptor(number)
	}
	switch {
	case !exists && linked:
		return nil, &hintError{
			err: fmt.Errorf("symbolic link target %s does not exist", place), hint: "specify the target directly, or remove the link",
		}
	case !exists || info.Mode().IsRegular():
		return newFileSink(place, false)
	default:
		return openDevice(place)
	}
}

// followLinks resolves name and reports whether its last element is a symbolic link. File descriptor links in /proc are
// not followed, because their targets may not be paths.
func followLinks(name string) (place string, linked bool, err error) {
	const most = 40 // maximum number of links to follow, as in Linux
	for range most {
		folder, err := filepath.EvalSymlinks(filepath.Dir(name))
		if err != nil {
			return "", false, err
		}
		if folder, err = filepath.Abs(folder); err != nil {
			return "", false, err
		}
		name = filepath.Join(folder, filepath.Base(name))
		to, err := os.Readlink(name)
		if err != nil || procFDPattern.MatchString(name) {
			return name, linked, nil // not a symbolic link, or a file descriptor link
		}
		if !filepath.IsAbs(to) {
			to = filepath.Join(folder, to)
		}
		name, linked = to, true
	}
	return "", false, errors.New("too many levels of symbolic links")
}

// procFDPattern matches the paths of a process's open file descriptors.
var procFDPattern = regexp.MustCompile(`^(/proc/[0-9]+/fd|/dev/fd)/([0-9]+)$`)

// descriptor returns the file descriptor number in a path such as /proc/PID/fd/1, which is what /dev/stdout resolves
// to. It returns -1 if the path does not refer to a descriptor of this process.
func descriptor(place string) int {
	m := procFDPattern.FindStringSubmatch(place)
	if m == nil || strings.HasPrefix(m[1], "/proc") && m[1] != fmt.Sprintf("/proc/%d/fd", os.Getpid()) {
		return -1
	}
	number, err := strconv.Atoi(m[2])
	if err != nil {
		return -1
	}
	return number
}

func (a *app) openDescriptor(number int) (sink, error) {
	switch number {
	case 1:
		return &streamSink{out: a.stdout}, nil
	case 2:
		return &streamSink{out: a.stderr}, nil
	}
	f := os.NewFile(uintptr(number), "descriptor "+strconv.Itoa(number))
	if _, err := f.Stat(); err != nil {
		return nil, err
	}
	return &streamSink{out: f, file: f}, nil
}

// pipeReaderTimeout is how long to wait for a named pipe to have a reader.
const pipeReaderTimeout = 10 * time.Second

// openDevice opens a device or named pipe for writing.
func openDevice(name string) (sink, error) {
	type result struct {
		f   *os.File
		err error
	}
	done := make(chan result, 1)
	go func() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0) // #nosec G304 -- user-supplied path
		done <- result{f, err}
	}()
	timer := time.NewTimer(pipeReaderTimeout)
	defer timer.Stop()
	select {
	case r := <-done:
		if r.err != nil {
			return nil, r.err
		}
		return &streamSink{out: r.f, file: r.f}, nil
	case <-timer.C:
		return nil, &hintError{err: errors.New("the pipe has no reader"), hint: "start the reader first, or specify a regular file"}
	}
}

// maxBufferedBytes is how much output a streamSink buffers before it starts writing.
const maxBufferedBytes = 8 << 20

// streamSink buffers a result and writes it on Commit, or incrementally once it exceeds maxBufferedBytes.
type streamSink struct {
	out     io.Writer
	file    *os.File // closed by Commit or Discard; may be nil
	data    []byte
	started bool // some output has been written
}

// errBrokenPipe means that the reader of the output, such as head, has exited. It is not printed.
var errBrokenPipe = errors.New("broken pipe")

func (s *streamSink) Write(p []byte) (int, error) {
	if !s.started && len(s.data)+len(p) <= maxBufferedBytes {
		s.data = append(s.data, p...)
		return len(p), nil
	}
	if err := s.flush(); err != nil {
		return 0, err
	}
	return s.write(p)
}

func (s *streamSink) write(p []byte) (int, error) {
	n, err := s.out.Write(p)
	if errors.Is(err, syscall.EPIPE) {
		err = errBrokenPipe
	}
	return n, err
}

func (s *streamSink) flush() error {
	if len(s.data) == 0 && s.started {
		return nil
	}
	s.started = true
	_, err := s.write(s.data)
	clear(s.data)
	s.data = nil
	return err
}

func (s *streamSink) Commit() error {
	err := s.flush()
	if err == nil {
		err = atomicfile.SyncOutput(s.out) // init confirms the setup as soon as its record is committed
	}
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
		s.file = nil
	}
	if err != nil {
		return fmt.Errorf("write the result: %w", withoutPath(err))
	}
	return nil
}

func (s *streamSink) Discard() {
	clear(s.data)
	s.data = nil
	if s.file != nil {
		_ = s.file.Close() // the output is incomplete anyway
		s.file = nil
	}
}
