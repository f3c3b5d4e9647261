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
)

// sink is where a result goes. Nothing can be seen there before Commit, and nothing is left of it without.
type sink interface {
	io.Writer
	Commit() error
	// Discard drops what was written. After Commit it does nothing.
	Discard()
}

// openSink prepares the output before the server is asked, so that a folder that cannot be written to is found first.
// An empty name is standard output. Links are followed, and only regular files are replaced: anything else is written into.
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
		return nil, &hintError{err: errors.New("it is a folder"), hint: "name a file in it"}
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
			err: fmt.Errorf("it is a link to %s, which is not there", place), hint: "name that file itself, or remove the link",
		}
	case !exists || info.Mode().IsRegular():
		return newFileSink(place, false)
	default:
		return openDevice(place)
	}
}

// followLinks returns the place that a name leads to, and whether its last part is a link. The links of open files in /proc are
// not followed: what they show is no name.
func followLinks(name string) (place string, linked bool, err error) {
	const most = 40 // as Linux follows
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
			return name, linked, nil // it is no link
		}
		if !filepath.IsAbs(to) {
			to = filepath.Join(folder, to)
		}
		name, linked = to, true
	}
	return "", false, errors.New("there are too many links")
}

// procFDPattern matches the names of files that a process has open.
var procFDPattern = regexp.MustCompile(`^(/proc/[0-9]+/fd|/dev/fd)/([0-9]+)$`)

// descriptor returns the number of a file that this process has open, which /dev/stdout leads to; -1 for any other name.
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

// pipeReaderTimeout is how long a pipe may have nobody who reads from it.
const pipeReaderTimeout = 10 * time.Second

// openDevice opens what is no regular file.
func openDevice(name string) (sink, error) {
	type result struct {
		f   *os.File
		err error
	}
	done := make(chan result, 1)
	go func() {
		f, err := os.OpenFile(name, os.O_WRONLY, 0) // #nosec G304 -- the user names it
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
		return nil, &hintError{err: errors.New("it is a pipe, and nothing reads from it"), hint: "start what reads from it first, or name a file"}
	}
}

// maxBufferedBytes is how much of a result is held back until it is whole, on its way to a stream.
const maxBufferedBytes = 8 << 20

// streamSink hands a result to a stream: in one piece at Commit, or as it comes once there is too much to hold.
type streamSink struct {
	out     io.Writer
	file    *os.File // what to close in the end, if anything
	data    []byte
	started bool // something of it can be seen
}

// errBrokenPipe is the end of a program that read from a pipe, such as head. It wants no message.
var errBrokenPipe = errors.New("the reader of the output has gone")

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
		_ = s.file.Close() // what was written is not the whole anyway
		s.file = nil
	}
}
