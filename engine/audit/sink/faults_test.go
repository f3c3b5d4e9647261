package sink

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// taken counts the records that a test collector has received.
type taken struct {
	t     *testing.T
	mu    sync.Mutex
	times map[uint64]int
	// refuses is the record that the collector never takes, and sendPlaceholder what it has instead. hangsUp: it does not say so, but ends the connection.
	refuses         uint64
	hangsUp         bool
	sendPlaceholder string
}

// unwanted reports whether the collector refuses a line.
func (c *taken) unwanted(line string) bool {
	return c.refuses > 0 && strings.Contains(line, fmt.Sprintf(`"seq":%d,`, c.refuses))
}

// record notes a line of the log.
func (c *taken) record(line string) {
	var r struct {
		Seq   uint64
		Event struct{ Sequence uint64 }
	}
	if err := json.Unmarshal([]byte(line), &r); err != nil {
		c.t.Errorf("%v: %.200s", err, line)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.Event.Sequence > 0 {
		c.sendPlaceholder = line
	}
	c.times[max(r.Seq, r.Event.Sequence)]++
}

// all reports whether there is each record up to one.
func (c *taken) all(last uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for sequence := range last {
		if c.times[sequence+1] == 0 {
			return false
		}
	}
	return true
}

// fault is a way in which a collector mishandles a record.
type fault int

const (
	none   fault = iota
	hang         // stores the record but never acknowledges it
	reset        // the connection breaks
	lose         // closes the connection without storing the record
	closes       // stores the record and closes the connection
	refuse       // rejects the record
	babble       // sends a malformed response
)

var errClosed = errors.New("closed")

// listen serves connections, whose records go to the function with their number on the connection.
func listen(t testing.TB, serve func(c net.Conn) error) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var all sync.WaitGroup
	open := map[net.Conn]bool{}
	var mu sync.Mutex
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			mu.Lock()
			open[c] = true
			mu.Unlock()
			all.Go(func() {
				_ = serve(c)
				_ = c.Close()
			})
		}
	})
	t.Cleanup(func() {
		check(t, l.Close())
		mu.Lock()
		for c := range open {
			_ = c.Close()
		}
		mu.Unlock()
		all.Wait()
	})
	return l.Addr().String()
}

// commit handles a record according to f and returns the collector's response.
func (c *taken) commit(conn net.Conn, f fault, line string) (response string, err error) {
	if c.unwanted(line) {
		if c.hangsUp {
			return "", errClosed
		}
		return "500 no", nil
	}
	switch f {
	case none, closes, hang:
		c.record(line)
	case reset:
		_ = conn.(*net.TCPConn).SetLinger(0)
		return "", errClosed
	case lose:
		return "", errClosed
	case refuse:
		return "500 no", nil
	case babble:
		return "", nil
	}
	return "200 OK", nil
}

// relpServer runs a RELP collector. next returns the fault to inject for the next record.
func relpServer(t *testing.T, c *taken, next func() fault) string {
	return listen(t, func(conn net.Conn) error {
		r := bufio.NewReader(conn)
		for {
			var number, size int
			var command string
			if _, err := fmt.Fscanf(r, "%d %s %d", &number, &command, &size); err != nil {
				return err
			}
			data := make([]byte, size+1)
			if size > 0 {
				if _, err := r.Discard(1); err != nil {
					return err
				}
			}
			if _, err := io.ReadFull(r, data); err != nil {
				return err
			}
			response := "200 OK\ncommands=syslog"
			if command == "syslog" {
				f := next()
				_, line, _ := strings.Cut(string(data[:size]), "] ")
				var err error
				if response, err = c.commit(conn, f, line); err != nil {
					return err
				}
				if f == hang {
					_, err := io.Copy(io.Discard, conn)
					return err
				}
				if f == closes {
					return errClosed
				}
				if f == babble {
					_, err := io.WriteString(conn, "HTTP/1.1 400 Bad Request\r\n\r\n")
					return err
				}
			}
			if _, err := fmt.Fprintf(conn, "%d rsp %d %s\n", number, len(response), response); err != nil {
				return err
			}
		}
	})
}

// syslogServer runs a collector for length-prefixed syslog messages.
func syslogServer(t *testing.T, c *taken, next func() fault) string {
	return listen(t, func(conn net.Conn) error {
		return readSyslog(t, bufio.NewReader(conn), func(line string) error {
			f := next()
			if _, err := c.commit(conn, f, line); err != nil {
				return err
			}
			if f == closes {
				return errClosed
			}
			return nil
		})
	})
}

// readSyslog passes each message's record to took until took fails or the connection closes.
func readSyslog(t *testing.T, r *bufio.Reader, took func(line string) error) error {
	for {
		length, err := r.ReadString(' ')
		if err != nil {
			return err
		}
		n, err := strconv.Atoi(strings.TrimSuffix(length, " "))
		if err != nil {
			t.Errorf("a message begins with %q", length)
			return err
		}
		message := make([]byte, n)
		if _, err := io.ReadFull(r, message); err != nil {
			return err
		}
		_, line, _ := strings.Cut(string(message), "] ")
		if err := took(line); err != nil {
			return err
		}
	}
}

func httpServer(t *testing.T, c *taken, next func() fault) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		if c.unwanted(string(body)) {
			w.WriteHeader(http.StatusUnprocessableEntity)
			return
		}
		f := next()
		switch f {
		case reset, lose:
			panic(http.ErrAbortHandler)
		case refuse, babble:
			w.WriteHeader(http.StatusInternalServerError)
			return
		case none, hang, closes:
		}
		for line := range strings.Lines(string(body)) {
			c.record(line)
		}
		if f == hang {
			<-r.Context().Done()
		}
		if f == closes {
			panic(http.ErrAbortHandler)
		}
	}))
	s.Config.ErrorLog = nil
	t.Cleanup(s.Close)
	return s.URL
}

// TestCollectorsFail checks that every record is eventually delivered to each kind of collector despite repeated faults.
func TestCollectorsFail(t *testing.T) {
	testenv.Slow(t)
	for kind, to := range map[string]func(c *taken, next func() fault) Target{
		"relp":  func(c *taken, next func() fault) Target { return &RELP{Stream{Address: relpServer(c.t, c, next)}} },
		"https": func(c *taken, next func() fault) Target { return &HTTPS{URL: httpServer(c.t, c, next)} },
		"syslog": func(c *taken, next func() fault) Target {
			return &Syslog{Stream: Stream{Address: syslogServer(c.t, c, next)}}
		},
	} {
		for name, f := range map[string]fault{"hang": hang, "reset": reset, "lose": lose, "closes": closes, "refuse": refuse, "babble": babble} {
			if kind == "syslog" && (f == hang || f == refuse || f == babble) {
				continue // the sender cannot detect this fault
			}
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				c := &taken{t: t, times: map[uint64]int{}}
				var mu sync.Mutex
				seen := 0
				next := func() fault {
					mu.Lock()
					defer mu.Unlock()
					if seen++; seen%7 == 1 && seen < 25 {
						return f
					}
					return none
				}
				l := newLog(t)
				appendRecords(t, l, 20)
				config := config(l, t.TempDir(), to(c, next))
				config.timeout = time.Second // a timeout only causes a resend
				s, _ := run(t, config)
				last := appendRecords(t, l, 20)
				for !c.all(last) || kind != "syslog" && s.Needs(last) { // whose records settle later
					time.Sleep(time.Millisecond)
				}
			})
		}
	}
}

// TestRejectedRecordGetsPlaceholder checks that a record that the collector always rejects is replaced by its sequence
// number and hash. All other records are delivered.
func TestRejectedRecordGetsPlaceholder(t *testing.T) {
	testenv.Slow(t)
	for kind, to := range map[string]func(c *taken, next func() fault) Target{
		"relp": func(c *taken, next func() fault) Target { return &RELP{Stream{Address: relpServer(c.t, c, next)}} },
		"relp that hangs up": func(c *taken, next func() fault) Target {
			c.hangsUp = true
			return &RELP{Stream{Address: relpServer(c.t, c, next)}}
		},
		"https": func(c *taken, next func() fault) Target { return &HTTPS{URL: httpServer(c.t, c, next)} },
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := &taken{t: t, times: map[uint64]int{}, refuses: 90}
			l := newLog(t)
			last := appendRecords(t, l, 200)
			s, _ := run(t, config(l, t.TempDir(), to(c, func() fault { return none })))
			for !c.all(last) || s.Needs(last) {
				time.Sleep(time.Millisecond)
			}
			if got := s.Status().Rejected; got != (Gap{1, 90, 90}) {
				t.Errorf("refused %+v", got)
			}
			var hash struct{ Hash string }
			check(t, json.Unmarshal([]byte(linesOf(t, l)[89]), &hash))
			for _, part := range []string{`"id":"node-1/90","sequence":90,`, `"reason":"refused: the collector `, `"hash":"` + hash.Hash + `"`} {
				if !strings.Contains(c.sendPlaceholder, part) {
					t.Errorf("the stand-in %s lacks %s", c.sendPlaceholder, part)
				}
			}
		})
	}
}
