package bench

import (
	"context"
	"errors"
	"flag"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/tools/dev/testenv"
)

// runSelf runs this binary's benchmarks as `make bench` does, and checks that they leave no temporary files behind.
func runSelf(t *testing.T, args ...string) (output string, err error) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	temp := t.TempDir()
	cmd := exec.Command(self, append([]string{"--test.run=^$", "--test.bench=.", "--test.benchtime=1x", "--dir", temp}, args...)...)
	out, err := cmd.CombinedOutput()
	if left, err := os.ReadDir(temp); err != nil || len(left) != 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
	return string(out), err
}

// TestBareRun runs a very short benchmark of the bare server.
func TestBareRun(t *testing.T) {
	testenv.Slow(t)
	file := filepath.Join(t.TempDir(), "results")
	out, err := runSelf(t, "--bare-only", "--rounds", "2", "--slice", "20ms", "--connections", "2", "--sizes", "32,3000",
		"--stream-bytes", "300001", "--out", file)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{
		`single/32B/encrypt/bare\S*\s+1\s.* op/s.* p99-ms`, `single/3000B/encrypt/bare`, `stream/memory/bare/4-at-once\S*\s.*growth-MiB`,
		`stream/encrypt/bare\S*\s.* MiB/s`, `stream/decrypt/bare`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%q is not in the results:\n%s", want, out)
		}
	}
	if kept, err := os.ReadFile(file); err != nil || string(kept) != out {
		t.Errorf("the file has %d bytes of %d, %v", len(kept), len(out), err)
	}
	if strings.Contains(out, "batch") || strings.Contains(out, "strict") {
		t.Errorf("more than the bare server was measured:\n%s", out)
	}
}

func TestDaemonThatDoesNotStart(t *testing.T) {
	if out, err := runSelf(t, "--daemon", "/bin/false", "--only", "batch"); err == nil || !strings.Contains(out, "exited before it was ready") {
		t.Errorf("want an error saying that the daemon exited before it was ready, got %v\n%s", err, out)
	}
}

// parse parses and validates command-line arguments.
func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	o.register(flags)
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	err := o.check()
	return o, err
}

func TestParse(t *testing.T) {
	for _, args := range [][]string{
		{"--sizes", "0"}, {"--sizes", "x"}, {"--sizes", ""}, {"--rounds", "0"}, {"--connections", "0"}, {"--slice", "0s"},
		{"--stream-bytes", "0"}, {"--only", ""}, {"--only", "single,other"},
	} {
		if _, err := parse(append([]string{"--bare-only"}, args...)); err == nil {
			t.Errorf("%q: accepted", args)
		}
	}
	o, err := parse([]string{"--sizes", "32, 1024"})
	if err != nil || len(o.sizes) != 2 || o.sizes[1] != 1024 {
		t.Errorf("got %v, %v, want sizes [32 1024]", o.sizes, err)
	}
}

// TestParts checks that the selected benchmark groups determine which daemons are started.
func TestParts(t *testing.T) {
	for _, tt := range []struct{ args, parts, modes []string }{
		{nil, []string{"single", "large", "stream", "batch", "sdk", "sign", "format4"}, []string{"relaxed", "strict"}},
		{[]string{"--bare-only"}, []string{"single", "stream"}, nil},
		{[]string{"--bare-only", "--only", "batch,stream"}, []string{"stream"}, nil},
		{[]string{"--only", "batch"}, []string{"batch"}, []string{"relaxed", "strict"}},
		{[]string{"--only", "large"}, []string{"large"}, []string{"relaxed", "strict"}},
		{[]string{"--only", "stream, format4"}, []string{"stream", "format4"}, []string{"strict"}},
		{[]string{"--only", "sign"}, []string{"sign"}, []string{"strict"}},
		{[]string{"--only", "format4"}, []string{"format4"}, nil},
	} {
		o, err := parse(tt.args)
		if err != nil {
			t.Errorf("%q: %v", tt.args, err)
			continue
		}
		var chosen []string
		for _, part := range parts {
			if o.only[part] {
				chosen = append(chosen, part)
			}
		}
		if !slices.Equal(chosen, tt.parts) || !slices.Equal(o.modes(), tt.modes) {
			t.Errorf("%q: parts %q, modes %q", tt.args, chosen, o.modes())
		}
	}
}

// TestAnswers checks how conn parses valid and invalid HTTP responses.
func TestAnswers(t *testing.T) {
	tests := []struct {
		name, answer string
		want         string // the body
		cause        error
		wantErr      string // for an error without a sentinel
	}{
		{name: "good", answer: "HTTP/1.1 200 OK\r\nContent-Type: x\r\ncontent-length:  2\r\n\r\nhi", want: "hi"},
		{name: "empty", answer: "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"},
		{name: "refused", answer: "HTTP/1.1 503 No\r\nContent-Length: 4\r\n\r\nbusy", wantErr: "status 503: busy"},
		{name: "created", answer: "HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n", wantErr: "status 201"},
		{name: "no length", answer: "HTTP/1.1 200 OK\r\n\r\n", wantErr: "no Content-Length"},
		{name: "bad length", answer: "HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", wantErr: "bad Content-Length"},
		{name: "negative length", answer: "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n", wantErr: "no Content-Length"},
		{name: "cut", answer: "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhi", cause: io.ErrUnexpectedEOF},
		{name: "other protocol", answer: "SSH-2.0-x\r\n", wantErr: "status line"},
		{name: "nothing", cause: io.EOF},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			near, far := net.Pipe()
			go func() {
				_, _ = far.Read(make([]byte, 100))
				_, _ = io.WriteString(far, tt.answer)
				_ = far.Close()
			}()
			got, err := newConn(near).do([]byte("x"))
			if tt.cause != nil && !errors.Is(err, tt.cause) {
				t.Errorf("got %v, want %v", err, tt.cause)
			}
			if tt.cause == nil && tt.wantErr == "" && (err != nil || string(got) != tt.want) {
				t.Errorf("got %q, %v, want %q", got, err, tt.want)
			}
			if tt.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tt.wantErr)) {
				t.Errorf("got %v, want %q", err, tt.wantErr)
			}
		})
	}
}

func TestProcFiles(t *testing.T) {
	got, err := parseStat([]byte("42 (a) b (c) S 1 42 42 0 -1 4194304 100 0 0 0 150 50 9 9 20 0 5 0 100 1000 200"))
	if err != nil || got != 2*time.Second {
		t.Errorf("stat: got %v, %v, want 2s", got, err)
	}
	for _, bad := range []string{"", "42 (a) S 1", "42 (a) S 1 42 42 0 -1 4194304 100 0 0 0 x 50 9"} {
		if _, err := parseStat([]byte(bad)); err == nil {
			t.Errorf("stat: %q accepted", bad)
		}
	}
	status := []byte("Name:\tx\nVmHWM:\t   61440 kB\nVmRSS:\t   51200 kB\nThreads:\t5\n")
	for field, want := range map[string]int64{"VmRSS": 50 << 20, "VmHWM": 60 << 20} {
		if got, err := parseStatus(status, field); err != nil || got != want {
			t.Errorf("status: %s is %d, %v, want %d", field, got, err, want)
		}
	}
	for field, bad := range map[string]string{"VmRSS": "Name:\tx\n", "VmHWM": "VmHWM:\tx kB\n"} {
		if _, err := parseStatus([]byte(bad), field); err == nil {
			t.Errorf("status: %s of %q accepted", field, bad)
		}
	}
}

func TestStatistics(t *testing.T) {
	if got := median([]float64{9, 1, 5}); got != 5 {
		t.Errorf("median of three: %v", got)
	}
	if got := median([]float64{4, 1, 9, 2}); got != 3 {
		t.Errorf("median of four: %v", got)
	}
	var hundred []time.Duration
	for i := range 100 {
		hundred = append(hundred, time.Duration(i+1))
	}
	for q, want := range map[float64]time.Duration{0.5: 50, 0.99: 99, 1: 100, 0: 1} {
		if got := quantile(hundred, q); got != want {
			t.Errorf("quantile %v: %v, want %v", q, got, want)
		}
	}
	of := func(operations int) slice {
		return slice{elapsed: time.Second, cpu: 10 * time.Millisecond, latencies: make([]time.Duration, operations)}
	}
	// If the host runs at half speed in the second round, the rates change but the ratio does not.
	if got := median(ratios([]slice{of(80), of(40)}, []slice{of(100), of(50)})); got != 0.8 {
		t.Errorf("ratio: %v, want 0.8", got)
	}
	if got := cpuPerOperation([]slice{of(50), of(150)}); got != 100 {
		t.Errorf("CPU: %v us, want 100", got)
	}
}

// TestStopIsBounded checks that stop returns no error for a server that has already exited.
func TestStopIsBounded(t *testing.T) {
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	s, err := start(context.Background(), "bare", dir, self, bareCommand, dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := net.SplitHostPort(s.address); err != nil {
		t.Errorf("address %s", strconv.Quote(s.address))
	}
	if err := s.Stop(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := s.stop(); err != nil {
		t.Error(err)
	}
}

// TestVerdict checks that verdict counts the results that are worse than their limits, does not count those that only
// miss their targets, and reports missing results.
func TestVerdict(t *testing.T) {
	defer clear(measured)
	measured[lineOf("BenchmarkSideBySide/single", "32B/encrypt/relaxed")] = metrics{"of-bare": 0.9, "cpu-of-bare": 2, "p99-of-bare": 9}
	measured[lineOf("BenchmarkSideBySide/single", "32B/decrypt/relaxed")] = metrics{"of-bare": 0.1}
	measured[lineOf("BenchmarkSideBySide", "start/relaxed")] = metrics{"second-s": 1}
	var out strings.Builder
	behind, missing := verdict(&out, map[string]bool{"single": true, "batch": true})
	if behind != 2 {
		t.Errorf("%d results are worse than their limits, want 2:\n%s", behind, &out)
	}
	if want := []string{
		"single/32B/encrypt/strict of-bare", "single/32B-64/encrypt/strict of-bare", "single/32B/decrypt/strict of-bare", "batch/relaxed of-single",
	}; !slices.Equal(missing, want) {
		t.Errorf("missing: %q, want %q", missing, want)
	}
	for _, want := range []string{
		`relaxed: throughput +0\.9 .* reached`, `CPU time +2 .* missed`, `p99 latency +9 .* FAILED`, `decrypt, audit relaxed +0\.1 .* FAILED`,
		`restart time +1 .* reached`,
	} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("%q is not in\n%s", want, &out)
		}
	}
	if strings.Contains(out.String(), "Ed25519") {
		t.Errorf("the table has a row for a benchmark that did not run:\n%s", &out)
	}
}
