package subprocess

import (
	"bufio"
	"bytes"
	"io"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"cryptoserve/engine/sensitive"
)

const (
	// maxLine is the length in bytes at which a line of module output is truncated in the log.
	maxLine = 500
	// maxPIN is the length of the longest PIN that is still detected when it straddles the point where a log line is
	// truncated. This many extra bytes are read beyond maxLine.
	maxPIN = 256
	// Rate limit for logging module output. Excess lines are dropped and counted.
	linesPerSecond = 5
	lineBurst      = 50
)

// lookupFailure starts the message with which glibc's loader ends a process that calls an undefined function. Functions
// are resolved at their first call, so dlopen does not report them.
const lookupFailure = "symbol lookup error: "

// logLines logs the module's output line by line until the process exits. It returns the loader's message, if any.
func logLines(from io.ReadCloser, c *Config) (loaderFailure string) {
	defer func() { _ = from.Close() }()             // read-only pipe
	in := bufio.NewReaderSize(from, maxLine+maxPIN) // includes all of a PIN that starts in the logged part
	allowed := rate.NewLimiter(linesPerSecond, lineBurst)
	skipped := 0
	for {
		line, cut, err := in.ReadLine()
		for more := cut; more && err == nil; {
			line = bytes.Clone(line)
			_, more, err = in.ReadLine()
		}
		hidden := slices.ContainsFunc(c.Redact, func(s sensitive.Bytes) bool { return s.Len() > 0 && bytes.Contains(line, s.Reveal()) })
		cut = len(line) > maxLine
		line = bytes.TrimSpace(line[:min(len(line), maxLine)])
		if _, message, found := bytes.Cut(line, []byte(lookupFailure)); found && !hidden {
			loaderFailure = string(message)
		}

		switch {
		case len(line) == 0:
		case !allowed.AllowN(time.Now(), 1):
			skipped++
		case hidden:
			c.Log.Warn("suppressed PKCS#11 module output that contains the PIN")
		default:
			c.Log.Warn("PKCS#11 module output", "line", string(line), "cut", cut, "lines_left_out", skipped)
			skipped = 0
		}
		if err != nil {
			return loaderFailure
		}
	}
}
