package client

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// source is the input of a stream, shared by all attempts.
type source struct {
	r      io.Reader
	seeker io.Seeker // nil if r is not seekable
	start  int64
	length int64 // bytes to send; -1 if unknown

	started atomic.Bool // set by the first read

	mu   sync.Mutex // held while r is read
	sent int64
	eof  bool
	err  error // read error or unexpected end of r
}

// newSource determines whether r is seekable and how many bytes remain.
func newSource(r io.Reader) (*source, error) {
	if r == nil {
		return nil, errors.New("client: stream source is nil")
	}
	s := &source{r: r, length: -1}
	if seeker, ok := r.(io.Seeker); ok {
		if start, err := seeker.Seek(0, io.SeekCurrent); err == nil { // fails for an *os.File that is a pipe
			end, err := seeker.Seek(0, io.SeekEnd)
			if err == nil {
				_, err = seeker.Seek(start, io.SeekStart)
			}
			if err != nil {
				return nil, &SourceError{Err: err}
			}
			s.seeker, s.start = seeker, start
			if end > start { // devices and /proc files report size 0
				s.length = end - start
			}
		}
	} else if sized, ok := r.(interface{ Len() int }); ok {
		s.length = int64(sized.Len())
	}
	return s, nil
}

// rewind resets the source for a retry and reports whether it succeeded. The request bodies (uploads) of all earlier
// attempts must be closed first.
func (s *source) rewind() bool {
	if s.seeker == nil {
		return !s.started.Load()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return false
	}
	if _, err := s.seeker.Seek(s.start, io.SeekStart); err != nil {
		s.err = &SourceError{Err: err}
		return false
	}
	s.sent, s.eof = 0, false
	return true
}

// failure returns the error that occurred while reading the source, if any.
func (s *source) failure() error {
	if !s.mu.TryLock() { // a read is in progress, so it has not failed
		return nil
	}
	defer s.mu.Unlock()
	return s.err
}

// fullySent reports whether all of the source was sent.
func (s *source) fullySent() bool {
	if !s.mu.TryLock() {
		return false
	}
	defer s.mu.Unlock()
	return s.eof || s.sent == s.length
}

// SourceError reports a failure to read the input of a stream.
type SourceError struct{ Err error }

func (e *SourceError) Error() string { return fmt.Sprintf("read stream source: %v", e.Err) }
func (e *SourceError) Unwrap() error { return e.Err }

// upload is the request body of one attempt.
type upload struct {
	*source
	watchdog *watchdog
	closed   atomic.Bool
}

var errUploadClosed = errors.New("request is closed")

func (u *upload) Read(p []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed.Load() {
		return 0, errUploadClosed
	}
	u.started.Store(true)
	if u.closed.Load() { // rewind may have missed started, so the data belongs to the next attempt
		return 0, errUploadClosed
	}
	if u.err != nil {
		return 0, u.err
	}
	if u.length >= 0 {
		p = p[:min(int64(len(p)), u.length-u.sent)]
		if len(p) == 0 {
			return 0, io.EOF
		}
	}
	u.watchdog.setReadingSource(true)
	n, err := u.r.Read(p)
	u.watchdog.setReadingSource(false)
	u.sent += int64(n)
	switch {
	case err == nil:
	case !errors.Is(err, io.EOF):
		u.err = &SourceError{Err: err}
	case u.length >= 0 && u.sent < u.length:
		u.err = &SourceError{Err: fmt.Errorf("input ended after %d of %d bytes", u.sent, u.length)}
	default:
		u.eof = true
		return n, io.EOF
	}
	return n, u.err
}

// Close does not wait for a Read in progress, which could block forever on an idle pipe.
func (u *upload) Close() error {
	u.closed.Store(true)
	return nil
}
