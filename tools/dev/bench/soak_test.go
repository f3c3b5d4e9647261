package bench

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

const (
	// soakKeep exceeds the time between retention passes, so that each segment is compressed before it is deleted.
	soakKeep = 75 * time.Second
	// soakWarmUp is the number of minutes before deletion is under way.
	soakWarmUp = 2
	// soakWindow is the number of minutes that are compared at each end of the run.
	soakWindow = 5
	// soakSamples is the number of samples per minute. Backlogs rise and fall within a minute, so one is not enough.
	soakSamples = 12
	// soakControlPercent is the length of the control's turn relative to the node's. It is too short to expire a lease.
	soakControlPercent = 7
	soakDiskMB         = 20_000
)

// soakColumns are the units of a minute's line. The six backlogs are in records.
var soakColumns = []string{
	"op/s", "cpu-us/op", "p99-ms", "unindexed", "uncompressed", "undeleted", "unarchived", "unforwarded", "unsigned",
	"memory-MB", "descriptors", "disk-MB", "control-op/s",
}

// soakRun is a node with an archive and a sink.
type soakRun struct {
	*scaleNode

	load      *load
	control   *load               // the same requests to the baseline server
	forwarded atomic.Int64        // the last sequence number that the sink received
	written   map[time.Time]int64 // the log's last sequence number at each sample
}

// soak encrypts at the full rate on a node with an archive and a sink, and compares the end of the run with its start.
//
// The baseline server is the control for the host's speed. The node is suspended during the control's turns, so it can
// neither catch up nor slow the control down. Those turns do not count toward the node's minutes.
func (s *bench) soak(b *testing.B) {
	r := &soakRun{written: map[time.Time]int64{}}
	r.scaleNode = s.upkeepNode(b, object{"keep": soakKeep.String(), "archive": "local", "sinks": []object{r.startSink(b)}})

	fmt.Printf("Backlogs are in records. Values are means over the minute, and minutes up to 0 are the warm-up.\n%6s", "minute")
	for _, unit := range soakColumns {
		fmt.Printf(" %12s", unit)
	}
	fmt.Println()

	r.load = keepConnected(b, encryptLoad(b, r.asDemo(b), goalSize), s.connections)
	r.control = keepConnected(b, encryptLoad(b, s.bare, goalSize), s.connections)
	defer func() { _ = r.Cmd.Process.Signal(syscall.SIGCONT) }() // a suspended node cannot shut down

	var minutes []metrics
	for minute := 1 - soakWarmUp; minute <= s.minutes; minute++ {
		m := s.soakMinute(b, r)
		minutes = append(minutes, m)

		fmt.Printf("%6d", minute)
		for _, unit := range soakColumns {
			fmt.Printf(" %12.1f", m[unit])
		}
		fmt.Println()
	}

	window := min(soakWindow, s.minutes/2)
	first := meanMetrics(minutes[soakWarmUp:][:window])
	last := meanMetrics(minutes[len(minutes)-window:])
	cold := meanMetrics(minutes[:window])
	growth := metrics{"op/s-with-warm-up": last["op/s"] / cold["op/s"]}
	for unit, value := range first {
		if value > 0 {
			growth[unit] = last[unit] / value
		}
	}
	growth["of-control"] = growth["op/s"] / growth["control-op/s"]

	show(b, "all", meanMetrics(minutes[soakWarmUp:]))
	show(b, "first", first)
	show(b, "last", last)
	show(b, "last-of-first", growth)
}

// soakMinute loads the node for a minute, in turns that alternate with the control's.
func (s *bench) soakMinute(b *testing.B, r *soakRun) metrics {
	turn := time.Minute / soakSamples
	if s.short {
		turn = time.Second / soakSamples
	}

	var node, control slice
	var samples []metrics
	for range soakSamples {
		nodeTurn, sample := s.soakTurn(b, r, turn)
		node.extend(nodeTurn)
		samples = append(samples, sample)

		controlTurn, err := r.control.run(b.Context(), s.connections, turn*soakControlPercent/100)
		fatalIf(b, err)
		control.extend(controlTurn)
	}

	m := meanMetrics(samples)
	maps.Copy(m, baseMetrics([]slice{node}))
	m["control-op/s"] = control.perSecond()
	return m
}

// soakTurn resumes the node, samples it under load and suspends it. The node is charged for all the time that it runs.
func (s *bench) soakTurn(b *testing.B, r *soakRun, length time.Duration) (one slice, sample metrics) {
	began := time.Now()
	fatalIf(b, r.Cmd.Process.Signal(syscall.SIGCONT))

	var err error
	var running sync.WaitGroup
	running.Go(func() { one, err = r.load.run(b.Context(), s.connections, length) })

	time.Sleep(length / 4) // lets the queues refill
	sample = r.sample(b)

	running.Wait()
	if err != nil {
		b.Fatalf("%v\n%s", err, r.log)
	}

	fatalIf(b, r.Cmd.Process.Signal(syscall.SIGSTOP))
	one.elapsed = time.Since(began)
	return one, sample
}

func meanMetrics(all []metrics) metrics {
	mean := metrics{}
	for _, m := range all {
		for unit, value := range m {
			mean[unit] += value / float64(len(all))
		}
	}
	return mean
}

// startSink starts an HTTPS collector that discards the records, and returns its configuration.
func (r *soakRun) startSink(b *testing.B) object {
	var receiving sync.Mutex
	var body bytes.Buffer
	collector := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		receiving.Lock()
		defer receiving.Unlock()

		body.Reset()
		var last struct{ Seq int64 }
		_, err := body.ReadFrom(req.Body)
		if lines := bytes.TrimSpace(body.Bytes()); err == nil && len(lines) > 0 {
			err = json.Unmarshal(lines[bytes.LastIndexByte(lines, '\n')+1:], &last)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		r.forwarded.Store(max(r.forwarded.Load(), last.Seq))
	}))
	b.Cleanup(collector.Close)

	ca := filepath.Join(b.TempDir(), "collector.pem")
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: collector.Certificate().Raw})
	fatalIf(b, os.WriteFile(ca, certificate, 0o600))
	return object{"name": "collector", "kind": "https", "url": collector.URL, "ca_file": ca}
}

func (r *soakRun) sample(b *testing.B) metrics {
	var response wire.AuditLogsResponse
	eventually(b, func() error {
		err := r.call(r.owner, "/api/v1/audit/logs", nil, &response)
		if err == nil && len(response.Logs) == 0 {
			return fmt.Errorf("no audit log: %v", response.Missing)
		}
		return err
	})
	last := int64(response.Logs[0].Last)
	r.written[time.Now()] = last
	behind := func(position int64) float64 { return float64(max(0, last-position)) }

	files := r.auditFiles(b)
	m := metrics{
		"unindexed":    float64(files.unindexed()),
		"uncompressed": float64(files.uncompressed()),
		"undeleted":    float64(files.undeleted(r.expired())),
		"unforwarded":  behind(r.forwarded.Load()),
		"unsigned":     behind(r.signed(b, response.Logs[0].Node)),
		"unarchived":   behind(r.archived(b)),
		"disk-MB":      float64(bytesUnder(b, r.dir)) / 1e6,
	}
	if m["disk-MB"] > soakDiskMB {
		b.Fatalf("the node uses more than %d MB of disk: %v", soakDiskMB, m)
	}

	resident, err := r.memory("VmRSS")
	fatalIf(b, err)
	m["memory-MB"] = float64(resident) / 1e6

	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", r.Cmd.Process.Pid))
	fatalIf(b, err)
	m["descriptors"] = float64(len(descriptors))
	return m
}

// expired returns the last sampled sequence number that is older than audit.keep.
func (r *soakRun) expired() (sequence int64) {
	for at, last := range r.written {
		if time.Since(at) > soakKeep {
			sequence = max(sequence, last)
		}
	}
	return sequence
}

// archived returns the first sequence number of the newest archive file, which overstates the backlog by that file.
func (r *soakRun) archived(b *testing.B) (sequence int64) {
	for path := range fileSizes(b, filepath.Join(r.dir, "backups", "audit-archive")) {
		if first, err := strconv.ParseInt(strings.TrimSuffix(filepath.Base(path), ".zst"), 10, 64); err == nil {
			sequence = max(sequence, first)
		}
	}
	return sequence
}

// signed returns the number of records in the node's latest checkpoint.
func (r *soakRun) signed(b *testing.B, node string) (size int64) {
	c, err := dial(b.Context(), r.server)
	fatalIf(b, err)
	defer c.Close()

	const get = "GET /api/v1/audit/files?path=checkpoint&node=%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\n\r\n"
	var checkpoint []byte
	eventually(b, func() error { // a new node has none yet
		checkpoint, err = c.do(fmt.Appendf(nil, get, node, r.address, r.owner))
		return err
	})

	var origin string
	_, err = fmt.Sscan(string(checkpoint), &origin, &size)
	fatalIf(b, err)
	return size
}
