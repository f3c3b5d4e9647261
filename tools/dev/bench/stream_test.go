package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// streamRounds is the maximum number of rounds in the stream benchmarks, where one round takes much longer than in
	// the other benchmarks.
	streamRounds = 3
	// together is the number of concurrent streams in the second memory measurement. The first uses a single stream.
	together = 4
	// streamLimit is the timeout for one stream.
	streamLimit = 2 * time.Minute
	streamBuf   = 256 << 10
)

// streamLoad describes one streaming request to a server and the expected response.
type streamLoad struct {
	server *server
	path   string
	size   int64  // request body size in bytes
	file   string // source of the body; if empty, a fixed buffer is repeated
	least  int64  // least and most bound the response size in bytes
	most   int64
	told   bool // require an X-Stream-Status trailer of "complete"
}

// streamResult holds the measurements of one stream.
type streamResult struct {
	bytes   int64 // plaintext size
	elapsed time.Duration
	cpu     time.Duration // CPU time of the server
	load    time.Duration // CPU time of the load generator (this process)
}

func (m streamResult) perSecond() float64 { return float64(m.bytes) / m.elapsed.Seconds() }

// run transfers one stream and measures the elapsed time and the CPU time of the server and this process. It writes the
// response to sink. The caller must set the bytes field of the result.
func (l *streamLoad) run(ctx context.Context, sink io.Writer) (streamResult, error) {
	before, err := l.server.cpu()
	if err != nil {
		return streamResult{}, err
	}
	own, begin := ownCPU(), time.Now()
	if err := l.move(ctx, sink); err != nil {
		return streamResult{}, fmt.Errorf("%s: %w", l.server.name, err)
	}
	m := streamResult{elapsed: time.Since(begin), load: ownCPU() - own}
	after, err := l.server.cpu()
	m.cpu = after - before
	return m, err
}

// ownCPU returns the CPU time that this process has used.
func ownCPU() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func (l *streamLoad) move(ctx context.Context, sink io.Writer) error {
	c, err := dial(ctx, l.server)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the stream has ended or failed
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	if err := c.SetDeadline(time.Now().Add(streamLimit)); err != nil {
		return err
	}
	sent := make(chan error, 1)
	go func() { sent <- l.send(c) }()
	err = l.receive(c, sink)
	if err != nil {
		_ = c.Close() // unblock the sender
	}
	if failed := <-sent; err == nil {
		err = failed
	}
	return err
}

// send writes the request. The body comes from a file or a repeated buffer, so that generating it costs almost no CPU
// time.
func (l *streamLoad) send(c *conn) error {
	_, err := fmt.Fprintf(c, "POST %s?context=%s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n",
		l.path, url.QueryEscape(benchContext), l.server.address, l.server.token, streamType, l.size)
	if err != nil {
		return err
	}
	buf := plaintext(streamBuf)
	if l.file != "" {
		f, err := os.Open(l.file)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // opened read-only
		_, err = io.CopyBuffer(writerOnly{c}, io.LimitReader(f, l.size), buf)
		return err
	}
	for rest := l.size; rest > 0; {
		n, err := c.Write(buf[:min(rest, int64(len(buf)))])
		if err != nil {
			return err
		}
		rest -= int64(n)
	}
	return nil
}

// receive copies the response body to sink and checks its length and, if required, its trailer.
func (l *streamLoad) receive(c *conn, sink io.Writer) error {
	answer, err := http.ReadResponse(c.r, nil)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }() // fully read or abandoned
	if answer.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 300)) // best effort; the status is the real error
		return fmt.Errorf("status %d: %s", answer.StatusCode, text)
	}
	n, err := io.CopyBuffer(writerOnly{sink}, answer.Body, make([]byte, streamBuf))
	if err != nil {
		return err
	}
	if n < l.least || n > l.most {
		return fmt.Errorf("the response has %d bytes, want %d to %d", n, l.least, l.most)
	}
	if status := answer.Trailer.Get("X-Stream-Status"); l.told && status != "complete" {
		return fmt.Errorf("the stream ended with status %q", status)
	}
	return nil
}

// writerOnly hides a writer's ReadFrom method, so that io.CopyBuffer uses the given buffer instead of a smaller
// internal one.
type writerOnly struct{ io.Writer }

// streams measures the memory use of streaming on a freshly started daemon, and then the streaming throughput.
func (s *bench) streams(b *testing.B) {
	servers := []*server{s.bare}
	if !s.bareOnly {
		s.restart(b, defaultAuditMode)
		servers = append(servers, s.daemons[defaultAuditMode])
	}
	for _, one := range servers {
		s.memory(b, one)
	}
	for _, direction := range []struct{ name, path string }{{"encrypt", encryptPath}, {"decrypt", decryptPath}} {
		loads, results := make([]*streamLoad, len(servers)), make([][]streamResult, len(servers))
		for i, one := range servers {
			loads[i] = s.streamLoad(b, one, direction.path)
		}
		for round := range min(s.rounds, streamRounds) {
			for i := range loads {
				i = (i + round) % len(loads) // rotate which server goes first
				m, err := loads[i].run(b.Context(), io.Discard)
				if err != nil {
					b.Fatal(err)
				}
				m.bytes = s.streamBytes
				results[i] = append(results[i], m)
			}
		}
		for i, one := range servers {
			m := streamMetrics(results[i])
			if i > 0 {
				m["of-bare"] = median(speedRatios(results[i], results[0]))
			}
			show(b, direction.name+"/"+one.name, m)
		}
	}
}

// streamMetrics returns the median throughput in MiB/s and the CPU seconds per GiB of plaintext.
func streamMetrics(all []streamResult) metrics {
	var speeds []float64
	var bytes, server, load float64
	for _, m := range all {
		speeds = append(speeds, m.perSecond()/(1<<20))
		bytes, server, load = bytes+float64(m.bytes), server+m.cpu.Seconds(), load+m.load.Seconds()
	}
	return metrics{"MiB/s": median(speeds), "cpu-s/GiB": server * (1 << 30) / bytes, "load-cpu-s/GiB": load * (1 << 30) / bytes}
}

// speedRatios returns the throughput of one relative to base for each round.
func speedRatios(one, base []streamResult) []float64 {
	each := make([]float64, len(one))
	for i := range each {
		each[i] = one[i].perSecond() / base[i].perSecond()
	}
	return each
}

// streamLoad returns the streaming load for the encrypt or decrypt path. For decryption, it first encrypts a stream and
// saves the ciphertext in a file.
func (s *bench) streamLoad(b *testing.B, to *server, path string) *streamLoad {
	l := &streamLoad{server: to, path: encryptPath, size: s.streamBytes, least: s.streamBytes, most: math.MaxInt64, told: to != s.bare}
	if path == encryptPath {
		return l
	}
	file := filepath.Join(s.dir, "ciphertext-"+to.name)
	size, err := l.intoFile(b.Context(), file)
	if err != nil {
		b.Fatal(err)
	}
	return &streamLoad{server: to, path: path, size: size, file: file, least: s.streamBytes, most: s.streamBytes, told: to != s.bare}
}

// intoFile runs the stream, saves the response in the named file and returns the file's size. It syncs the file, so
// that the write-back does not disturb a later measurement.
func (l *streamLoad) intoFile(ctx context.Context, name string) (size int64, err error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := l.run(ctx, f); err != nil {
		return 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), f.Sync()
}

// memory measures a server's resident memory before, during and after streaming, first with one stream and then with
// several concurrent streams. Growth is reported relative to the memory before the first stream.
func (s *bench) memory(b *testing.B, of *server) {
	read := func(field string) float64 {
		bytes, err := of.memory(field)
		if err != nil {
			b.Fatal(err)
		}
		return float64(bytes) / (1 << 20)
	}
	before := read("VmRSS")
	for _, count := range []int{1, together} {
		peak := "peak-MiB"
		if of.resetPeak() != nil { // not permitted
			peak = "peak-since-start-MiB"
		}
		l := s.streamLoad(b, of, encryptPath)
		errs := make([]error, count)
		var wg sync.WaitGroup
		for i := range errs {
			wg.Go(func() { errs[i] = l.move(b.Context(), io.Discard) })
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			b.Fatalf("%s: %v", of.name, err)
		}
		m := metrics{"before-MiB": before, peak: read("VmHWM"), "after-MiB": read("VmRSS")}
		m["growth-MiB"] = m[peak] - before
		show(b, fmt.Sprintf("memory/%s/%d-at-once", of.name, count), m)
	}
}
