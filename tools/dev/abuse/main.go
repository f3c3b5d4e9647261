// Command abuse tests how a node behaves under overload. For each scenario, it starts a node on loopback and sends it
// abusive traffic from one address. Meanwhile, it measures the node's memory and the latency of a well-behaved,
// authenticated client. It prints a table of the results. It exits with status 1 if the node crashed, or if one of the
// client's requests failed or took more than a second.
//
//	abuse -daemon bin/cryptoserved -dir .cache -seconds 60
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cryptoserve/appliance/test/programs"
)

// maxLatency is the longest acceptable response time for the well-behaved client. A slower response fails the scenario.
const maxLatency = time.Second

func main() {
	daemon := flag.String("daemon", "bin/cryptoserved", "`path` to the cryptoserved binary")
	dir := flag.String("dir", ".cache", "`directory` in which to create the node's temporary data directory")
	seconds := flag.Int("seconds", 60, "duration of each scenario in seconds")
	memory := flag.Int("memory", 1024, "memory limit of the node in `MiB`")
	only := flag.String("only", "", "run only the scenario with this `name`")
	flag.Parse()
	if err := run(*daemon, *dir, time.Duration(*seconds)*time.Second, *memory, *only); err != nil {
		fmt.Fprintln(os.Stderr, "abuse:", err)
		os.Exit(1)
	}
}

func run(daemon, dir string, length time.Duration, memory int, only string) error {
	fmt.Printf("%v per scenario, memory limit %d MiB\n\n| scenario | peak memory, MiB | requests | p50 | p99 | max "+
		"| failed |\n|---|---|---|---|---|---|---|\n",
		length, memory)
	var problems []error
	for _, w := range scenarios {
		if only != "" && only != w.name {
			continue
		}
		if err := runScenario(daemon, dir, length, memory, w); err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", w.name, err))
		}
	}
	return errors.Join(problems...)
}

// runScenario runs one scenario against a new node.
func runScenario(daemon, parent string, length time.Duration, memory int, w scenario) error {
	n, err := start(daemon, parent, memory)
	if err != nil {
		return err
	}
	defer n.stop()
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.run(ctx, n)
	}()
	others := runGoodClient(ctx, n)
	<-done
	peak, err := n.peak()
	if err != nil {
		return fmt.Errorf("the node exited: %w\n%s", err, n.log())
	}
	fmt.Printf("| %s | %d | %d | %v | %v | %v | %d |\n", w.name, peak, len(others.latencies), others.percentile(50), others.percentile(99), others.percentile(100), others.failed)
	if others.percentile(100) > maxLatency || others.failed > 0 {
		return fmt.Errorf("the well-behaved client's maximum latency was %v, and %d of its requests failed; last "+
			"error: %w", others.percentile(100), others.failed, others.lastErr)
	}
	return nil
}

// node is the daemon under test.
type node struct {
	dir, address, token string
	tls                 *tls.Config
	process             *programs.Process
}

func start(daemon, parent string, memory int) (*node, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(parent, "abuse-")
	if err != nil {
		return nil, err
	}
	if daemon, err = filepath.Abs(daemon); err != nil {
		return nil, err
	}
	n := &node{dir: dir}
	// The data segment limit (ulimit -d) counts all writable mappings, even unused ones, so allow an extra 256 MiB for
	// thread stacks.
	cmd := exec.Command("sh", "-c", `ulimit -d "$1"; shift; exec "$@"`, "sh", fmt.Sprint((memory+256)<<10), //nolint:gosec // the binary under test
		daemon, "dev", "--dir", filepath.Join(dir, "node"), "--listen", "127.0.0.1:0")
	cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%dMiB", memory*3/4))
	stderr, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		return nil, err
	}
	defer stderr.Close() //nolint:errcheck // the daemon has its own descriptor
	cmd.Stdout, cmd.Stderr = programs.ToLines(), stderr
	if n.process, err = programs.Start(cmd); err != nil {
		return nil, err
	}
	var readyErr error
	n.address, readyErr = n.process.AwaitLine(0, "ready https://")
	ca, err := os.ReadFile(filepath.Join(dir, "node", "ca.pem"))
	token, terr := os.ReadFile(filepath.Join(dir, "node", "app.token"))
	if err = errors.Join(readyErr, err, terr); err != nil {
		defer n.stop()
		return nil, fmt.Errorf("the node did not start: %w\n%s", err, n.log())
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	n.tls = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13, ServerName: "127.0.0.1"}
	n.token = strings.TrimSpace(string(token))
	return n, nil
}

func (n *node) stop() {
	_ = n.process.Stop(syscall.SIGKILL)
	_ = os.RemoveAll(n.dir)
}

// log returns the tail of the node's log.
func (n *node) log() string {
	b, _ := os.ReadFile(filepath.Join(n.dir, "log")) // best effort
	return string(b[max(0, len(b)-2000):])
}

// peak returns the peak memory of the node and its PKCS#11 helper process in MiB, or an error if the node has exited.
func (n *node) peak() (int, error) {
	pid := n.process.Cmd.Process.Pid
	sum, err := peakOf(strconv.Itoa(pid))
	if err != nil {
		return 0, err
	}
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // each thread lists its own children
	if err != nil {
		return 0, err
	}
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have exited
		for child := range strings.FieldsSeq(string(children)) {
			kib, _ := peakOf(child) // the child may have exited
			sum += kib
		}
	}
	return sum >> 10, nil
}

// peakOf returns the peak resident memory of a process in KiB.
func peakOf(pid string) (kib int, err error) {
	b, err := os.ReadFile("/proc/" + pid + "/status")
	if err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(string(b), "VmHWM:")
	if _, err := fmt.Sscan(rest, &kib); !ok || err != nil {
		return 0, errors.New("the process has exited")
	}
	return kib, nil
}
