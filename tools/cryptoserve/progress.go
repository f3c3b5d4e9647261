package main

import (
	"io"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// isTerminal reports whether a stream is one on which a person looks.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// progressBar shows how far a stream is. Its zero value shows nothing.
type progressBar struct {
	bar  *progressbar.ProgressBar
	left int64 // of a bar with an end
}

// newProgressBar returns a meter for about size bytes, -1 when that is not known. It shows itself only to a person.
func (a *app) newProgressBar(quiet bool, what string, size int64) *progressBar {
	if quiet || !isTerminal(a.stderr) {
		return &progressBar{}
	}
	return progressBarOn(a.stderr, what, size)
}

// newProgressCounter is newProgressBar for things that are no bytes.
func (a *app) newProgressCounter(what string, size int64) *progressBar {
	if !isTerminal(a.stderr) {
		return &progressBar{}
	}
	return progressBarOn(a.stderr, what, size, progressbar.OptionShowBytes(false), progressbar.OptionShowCount())
}

func progressBarOn(w io.Writer, what string, size int64, more ...progressbar.Option) *progressBar {
	return &progressBar{left: size, bar: progressbar.NewOptions64(size, append([]progressbar.Option{
		progressbar.OptionSetWriter(w), progressbar.OptionSetDescription(what), progressbar.OptionShowBytes(true),
		progressbar.OptionThrottle(100 * time.Millisecond), progressbar.OptionClearOnFinish(), progressbar.OptionSetWidth(30),
		// A spinner that turns by itself is a goroutine that goes on drawing after end.
		progressbar.OptionSetSpinnerChangeInterval(0),
	}, more...)...)}
}

// Write counts what passes.
func (m *progressBar) Write(p []byte) (int, error) {
	m.add(int64(len(p)))
	return len(p), nil
}

func (m *progressBar) add(n int64) {
	if m.bar == nil {
		return
	}
	if m.left >= 0 { // the bar refuses more than it was told
		n = min(n, m.left)
		m.left -= n
	}
	_ = m.bar.Add64(n) // a bar that cannot be drawn does not spoil the result
}

// finish takes the bar away.
func (m *progressBar) finish() {
	if m.bar != nil {
		_ = m.bar.Clear()
		_ = m.bar.Exit()
	}
}
