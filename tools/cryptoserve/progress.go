package main

import (
	"io"
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// isTerminal reports whether stream is a terminal.
func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// progressBar displays the progress of a transfer. The zero value displays nothing.
type progressBar struct {
	bar  *progressbar.ProgressBar
	left int64 // remaining units; negative if unknown
}

// newProgressBar returns a progress bar for a transfer of about size bytes. Pass -1 if the size is unknown. The bar is
// displayed only on a terminal.
func (a *app) newProgressBar(quiet bool, what string, size int64) *progressBar {
	if quiet || !isTerminal(a.stderr) {
		return &progressBar{}
	}
	return progressBarOn(a.stderr, what, size)
}

// newProgressCounter is like newProgressBar but counts items instead of bytes.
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
		// Disable the automatic spinner, whose goroutine would keep drawing after finish is called.
		progressbar.OptionSetSpinnerChangeInterval(0),
	}, more...)...)}
}

// Write advances the bar by len(p).
func (m *progressBar) Write(p []byte) (int, error) {
	m.add(int64(len(p)))
	return len(p), nil
}

func (m *progressBar) add(n int64) {
	if m.bar == nil {
		return
	}
	if m.left >= 0 { // the bar rejects values above its maximum
		n = min(n, m.left)
		m.left -= n
	}
	_ = m.bar.Add64(n) // drawing errors do not affect the result
}

// finish clears the bar.
func (m *progressBar) finish() {
	if m.bar != nil {
		_ = m.bar.Clear()
		_ = m.bar.Exit()
	}
}
