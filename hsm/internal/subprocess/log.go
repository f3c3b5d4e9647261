package subprocess

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"cryptoserve/engine/secret"
)

const (
	// maxLine is how much of a line of the module comes into the log.
	maxLine = 500
	// maxPIN is how long a PIN may be to be found where a line is cut.
	maxPIN = 256
	// Lines above this rate are left out and counted.
	linesPerSecond = 5
	lineBurst      = 50
)

// logLines takes what the module writes into the log, line by line, until the process has ended.
func logLines(from io.ReadCloser, c *Config) {
	defer func() { _ = from.Close() }()             // all was read
	in := bufio.NewReaderSize(from, maxLine+maxPIN) // so that a PIN that begins in what is logged is there whole
	allowed := rate.NewLimiter(linesPerSecond, lineBurst)
	skipped := 0
	for {
		line, cut, err := in.ReadLine()
		for more := cut; more && err == nil; {
			line = bytes.Clone(line)
			_, more, err = in.ReadLine()
		}
		hidden := slices.ContainsFunc(c.Redact, func(s secret.Bytes) bool { return s.Len() > 0 && bytes.Contains(line, s.Reveal()) })
		cut = len(line) > maxLine
		line = bytes.TrimSpace(line[:min(len(line), maxLine)])
		switch {
		case len(line) == 0:
		case !allowed.AllowN(time.Now(), 1):
			skipped++
		case hidden:
			c.Log.Warn("the PKCS#11 module wrote a line with the PIN, which was left out")
		default:
			c.Log.Warn("the PKCS#11 module says", "line", string(line), "cut", cut, "lines_left_out", skipped)
			skipped = 0
		}
		if err != nil {
			return
		}
	}
}
