package sink

import (
	"bufio"
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// piped is an in-process syslog collector, so that tests need not wait in real time for records to settle.
type piped struct{ serve func(net.Conn) error }

func (p piped) open(_ context.Context, o options) (collector, error) {
	own, its := net.Pipe()
	go func() {
		_ = p.serve(its)
		_ = its.Close()
	}()
	return &syslogCollector{connection: connect(own, o.timeout, drain), encoder: encoder{format: o.format, node: o.node}}, nil
}

func (piped) ackDelay() time.Duration { return syslogAckDelay }

// TestCollectorDisconnectsOnARecord uses a collector without acknowledgments that disconnects on two specific records.
// It must receive their sequence numbers and hashes, and all other records.
func TestCollectorDisconnectsOnARecord(t *testing.T) {
	testenv.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		standIns := map[string]bool{}
		c := &taken{t: t, times: map[uint64]int{}}
		hangsUpOn := func(line string) bool {
			return strings.Contains(line, `"seq":90,`) || strings.Contains(line, `"seq":150,`)
		}
		serve := func(conn net.Conn) error {
			return readSyslog(t, bufio.NewReader(conn), func(line string) error {
				if hangsUpOn(line) {
					return errClosed
				}
				if strings.Contains(line, `"reason":"refused: the collector closed the connection"`) {
					mu.Lock()
					defer mu.Unlock()
					standIns[line[strings.Index(line, `"sequence":`):strings.Index(line, `,"reason"`)]] = true
				}
				c.record(line)
				return nil
			})
		}
		l := newLog(t)
		last := appendRecords(t, l, 200)
		s, stop := run(t, config(l, t.TempDir(), piped{serve}))
		for began := time.Now(); s.Needs(last); time.Sleep(time.Second) {
			if time.Since(began) > time.Hour { // simulated time
				t.Fatalf("the sink does not get past the record: %+v", s.Status())
			}
		}
		if got := s.Status().Rejected; got != (Gap{2, 90, 150}) {
			t.Errorf("refused %+v", got)
		}
		if !c.all(last) || len(standIns) != 2 || !standIns[`"sequence":90`] || !standIns[`"sequence":150`] {
			t.Errorf("the collector lacks records, or has stand-ins for others: %v", standIns)
		}
		last = appendRecords(t, l, 20)
		for began := time.Now(); s.Needs(last); time.Sleep(time.Second) {
			if time.Since(began) > 2*syslogAckDelay {
				t.Fatal("the sink is still careful")
			}
		}
		stop()
	})
}
