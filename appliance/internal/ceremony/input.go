package ceremony

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"golang.org/x/term"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/sys/userfile"
)

// errNoShare means that the input ended before a share was complete.
var errNoShare = errors.New("the input ended before a complete share was entered")

// shareReader reads custodian shares from a terminal or from redirected files. It never prints their digits.
type shareReader struct {
	lines    *bufio.Scanner
	line     int // number of the last input line
	out      io.Writer
	terminal bool
	problems []error // the first problem with each rejected share
}

// withShareReader calls the function read with a shareReader for the input in. If the input is a terminal, echo is off
// until read returns.
func withShareReader(in io.Reader, out io.Writer, read func(*shareReader) error) (err error) {
	// Dropping zero bytes converts UTF-16 input to ASCII, because shares contain only ASCII characters. This works even
	// for concatenated files with mixed encodings.
	ascii := transform.NewReader(in, runes.Remove(runes.Predicate(func(r rune) bool { return r == 0 })))
	r := &shareReader{lines: bufio.NewScanner(ascii), out: out}
	r.lines.Split(userfile.SplitLines)
	if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		restore, failed := host.DisableEcho(int(f.Fd()))
		if failed != nil {
			return fmt.Errorf("cannot hide the share as it is typed: %w", failed)
		}
		defer func() { err = errors.Join(err, restore()) }()
		r.terminal = true
	}
	return read(r)
}

// readLine returns the next line, or errNoShare at the end of the input. The reader is unusable after ctx is canceled.
func (r *shareReader) readLine(ctx context.Context, e *custodian.ShareReader) (string, error) {
	if r.terminal {
		if _, err := fmt.Fprintf(r.out, "line %d of %d (input is hidden): ", e.NextLine(),
			custodian.Lines); err != nil {
			return "", err
		}
		defer func() { _, _ = fmt.Fprintln(r.out) }() // the next write reports a failure
	}
	scanned := make(chan bool, 1)
	go func() { scanned <- r.lines.Scan() }()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case ok := <-scanned:
		if !ok {
			return "", errors.Join(errNoShare, r.lines.Err())
		}
		r.line++
		return r.lines.Text(), nil
	}
}

// reject prints a problem and its fix. If the input is not a terminal, it also saves the problem for the final error.
func (r *shareReader) reject(problem error, fix string) error {
	if !r.terminal {
		problem = fmt.Errorf("input line %d: %w", r.line, problem)
		r.problems = append(r.problems, problem)
	}
	_, err := fmt.Fprintf(r.out, "%v: %s\n", problem, fix)
	return err
}

// next reads one share. The user can reenter a rejected line. Entering the first line of a share always starts a new
// share.
func (r *shareReader) next(ctx context.Context) (*custodian.Share, error) {
	var e custodian.ShareReader
	stuck := false // a line was rejected and has not been reentered yet
	for {
		text, err := r.readLine(ctx, &e)
		if errors.Is(err, errNoShare) && e.Started() && !stuck {
			_, incomplete := e.Share()
			r.problems = append(r.problems, incomplete)
		}
		if err != nil {
			return nil, err
		}
		if e.Started() && custodian.StartsShare(text) {
			if _, incomplete := e.Share(); !stuck {
				if err := r.reject(incomplete, "starting over with this line"); err != nil {
					return nil, err
				}
			}
			e, stuck = custodian.ShareReader{}, false
		}
		before := e.NextLine()
		done, err := e.AddLine(text)
		switch {
		case done:
			return e.Share()
		case err == nil:
			stuck = stuck && e.NextLine() == before
		case r.terminal || !stuck: // for file input, report only the first bad line
			stuck = true
			if err := r.reject(err, "type the line again"); err != nil {
				return nil, err
			}
		}
	}
}

// ReadShare reads a single share.
func ReadShare(ctx context.Context, in io.Reader, out io.Writer) (s *custodian.Share, err error) {
	err = withShareReader(in, out, func(r *shareReader) error {
		if s, err = r.next(ctx); err != nil {
			return errors.Join(err, errors.Join(r.problems...))
		}
		return nil
	})
	return s, err
}

// ReadShares reads as many distinct, valid shares as the ceremony requires.
func ReadShares(ctx context.Context, c *entity.Custodians, in io.Reader, out io.Writer) ([]custodian.Share, error) {
	var shares []custodian.Share
	err := withShareReader(in, out, func(r *shareReader) error {
		for len(shares) < int(c.Needed) {
			_, err := fmt.Fprintf(out, "enter share %d of the %d required, line by line\n", len(shares)+1, c.Needed)
			if err != nil {
				return err
			}
			s, err := r.next(ctx)
			switch {
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case errors.Is(err, errNoShare):
				return errors.Join(fmt.Errorf(
					"only %d distinct shares were entered, but ceremony %s requires %d; no keys were recovered",
					len(shares), c.ID, c.Needed), errors.Join(r.problems...))
			case err == nil:
				err = custodian.Verify(c, s)
			}
			if err == nil && slices.ContainsFunc(shares, func(o custodian.Share) bool { return o.Number == s.Number }) {
				err = fmt.Errorf("share %d was already entered", s.Number)
			}
			if err == nil {
				shares = append(shares, *s)
			} else if err := r.reject(err, "enter another share"); err != nil {
				return err
			}
		}
		return nil
	})
	return shares, err
}
