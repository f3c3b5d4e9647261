//go:build linux && rsyslog

package sink

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cryptoserve/appliance/test/programs"
)

// rsyslog is a daemon of the test's own: on a loopback port, in a folder of the test, without rights.
type rsyslog struct {
	t       *testing.T
	dir     string
	address string
	process *programs.Process
}

const (
	nobody = 65534
	// rest is between two looks at what rsyslog has: each reads all of it.
	rest = 20 * time.Millisecond
)

// preamble defines the template "got" and leaves queueing to the rulesets.
const preamble = `
global(maxMessageSize="1m")
main_queue(queue.type="Direct")
template(name="got" type="string" string="%structured-data% %msg%\n")
`

// newRsyslog starts rsyslog with a configuration in which PORT stands for its port and DIR for its directory.
func newRsyslog(t *testing.T, text string, prepare ...func(dir string)) *rsyslog {
	t.Helper()
	_, err := exec.LookPath("rsyslogd")
	check(t, err)
	port, err := programs.FreePorts(1)
	check(t, err)
	r := &rsyslog{t: t, dir: t.TempDir(), address: net.JoinHostPort("127.0.0.1", strconv.Itoa(port))}
	config := strings.NewReplacer("PORT", strconv.Itoa(port), "DIR", r.dir).Replace(`global(workDirectory="DIR")` + "\n" + text + "\n")
	check(t, os.WriteFile(filepath.Join(r.dir, "rsyslog.conf"), []byte(config), 0o644))
	for _, step := range prepare {
		step(r.dir)
	}
	if os.Geteuid() == 0 {
		check(t, os.Chown(r.dir, nobody, nobody))
		check(t, os.Chmod(filepath.Dir(r.dir), 0o711)) // #nosec G302 -- nobody has to pass through
	}
	r.start()
	return r
}

func (r *rsyslog) start() {
	r.t.Helper()
	cmd := exec.Command("rsyslogd", "-n", "-f", filepath.Join(r.dir, "rsyslog.conf"), "-i", filepath.Join(r.dir, "pid"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // it ends with this process, however that ends
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	r.process = programs.StartUntilCleanup(r.t, cmd, syscall.SIGKILL)
	check(r.t, r.process.Await(0, func() bool { // until it listens
		c, err := net.Dial("tcp", r.address)
		if err == nil {
			check(r.t, c.Close())
		}
		return err == nil
	}))
}

func (r *rsyslog) stop(signal syscall.Signal) { check(r.t, r.process.Stop(signal)) }

// got returns how often rsyslog has each record.
func (r *rsyslog) got() map[uint64]int {
	r.t.Helper()
	text, err := os.ReadFile(filepath.Join(r.dir, "out"))
	if os.IsNotExist(err) {
		return nil
	}
	check(r.t, err)
	times := map[uint64]int{}
	for line := range strings.Lines(string(text)) {
		var id, sequence uint64
		if !strings.HasSuffix(line, "\n") {
			break // it is written just now
		}
		if n, _ := fmt.Sscanf(line, `[meta sequenceId="%d"] {"v":1,"seq":%d,`, &id, &sequence); n == 2 && id == sequence {
			times[sequence]++
		}
	}
	return times
}

// TestRsyslogExample runs the configuration in the manual, with only its port and paths replaced. A sink with default
// settings must deliver every record to it, including the longest.
func TestRsyslogExample(t *testing.T) {
	page, err := os.ReadFile("../../../appliance/docs/operate/audit-forwarding.md")
	check(t, err)
	example := regexp.MustCompile(`(?s)\n## rsyslog\n.*?\n((?:    [^\n]*\n)+)`).FindSubmatch(page)
	if example == nil {
		t.Fatal("the manual has no rsyslog example")
	}
	ca := newAuthority(t)
	r := newRsyslog(t, strings.NewReplacer(
		`port="2514"`, `address="127.0.0.1" port="PORT"`, "/etc/rsyslog.d/tls", "DIR", "/var/log/cryptoserve.log", "DIR/out",
	).Replace(string(example[1])), func(dir string) { ca.write(dir, ca.server()) })
	for trusted, by := range map[bool]*authority{true: ca, false: newAuthority(t)} {
		verified, err := Probe(t.Context(), &RELP{Stream{Address: r.address, TLS: by.trusting()}})
		if verified != trusted || (err == nil) != trusted {
			t.Errorf("probe: got %t, %v, want %t", verified, err, trusted)
		}
	}
	to, err := (&RELP{Stream{Address: r.address, TLS: ca.trusting()}}).open(t.Context(), options{timeout: time.Minute})
	check(t, err)
	defer to.close()
	var records []record
	for i, line := range appendTexts(t, newLog(t)) {
		records = append(records, record{sequence: uint64(i + 1), line: []byte(line)})
	}
	for unsent := records; len(unsent) > 0; {
		n, err := to.send(t.Context(), unsent)
		check(t, err)
		unsent = unsent[n:]
	}
	var got []byte
	for bytes.Count(got, []byte("\n")) < len(records) {
		time.Sleep(rest)
		got, _ = os.ReadFile(filepath.Join(r.dir, "out")) // absent until the first record is written
	}
	for _, r := range records {
		if !bytes.Contains(got, append(r.line, '\n')) {
			t.Errorf("rsyslog lacks %.300s", r.line)
		}
	}
}

// TestRsyslogRestarts has rsyslog end again and again while records come. It has each of them in the end.
func TestRsyslogRestarts(t *testing.T) {
	for _, tt := range []struct {
		name, queue string
		signal      syscall.Signal
	}{
		{"stopped", `queue.type="LinkedList" queue.filename="audit" queue.saveOnShutdown="on" queue.timeoutShutdown="60000"`, syscall.SIGTERM},
		{"killed", `queue.type="Disk" queue.filename="audit" queue.checkpointInterval="1" queue.timeoutShutdown="60000"`, syscall.SIGKILL},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRsyslog(t, preamble+`
module(load="imrelp")
input(type="imrelp" address="127.0.0.1" port="PORT" maxDataSize="1m" ruleset="audit")
ruleset(name="audit" `+tt.queue+`) { action(type="omfile" file="DIR/out" template="got") }`)
			l := newLog(t)
			s, _ := run(t, config(l, t.TempDir(), &RELP{Stream{Address: r.address}}))
			enough, ended := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(ended)
				for {
					select {
					case <-enough:
						return
					case <-time.After(time.Millisecond):
						if s.Status().Waiting < 2000 {
							appendRecords(t, l, 10)
						}
					}
				}
			}()
			for range 3 {
				for before := len(r.got()); len(r.got()) < before+300; {
					time.Sleep(rest)
				}
				r.stop(tt.signal)
				r.start()
			}
			close(enough)
			<-ended
			last := l.Status().Sequence
			for s.Needs(last) {
				time.Sleep(time.Millisecond)
			}
			r.stop(syscall.SIGTERM) // it empties its queue first
			got, twice := r.got(), -int(last)
			for sequence := range last {
				if n := got[sequence+1]; n > 0 {
					twice += n
				} else {
					t.Fatalf("rsyslog lacks record %d of %d", sequence+1, last)
				}
			}
			t.Logf("rsyslog has %d records, and %d of them twice", last, twice)
		})
	}
}

// TestRsyslogKeepsTexts sends records with texts that look like something else, and one as long as a record can be, over each protocol with
// certificates on both sides. rsyslog has the lines of the log.
func TestRsyslogKeepsTexts(t *testing.T) {
	const tail = `
ruleset(name="audit") { action(type="omfile" file="DIR/out" template="got") }`
	for _, tt := range []struct {
		name, input string
		target      func(Stream) Target
	}{
		{"relp", `
module(load="imrelp")
input(type="imrelp" address="127.0.0.1" port="PORT" maxDataSize="1m" ruleset="audit" tls="on" tls.caCert="DIR/ca.pem" tls.myCert="DIR/cert.pem"
  tls.myPrivKey="DIR/key.pem" tls.authMode="name" tls.permittedPeer=["node-1.test"])` + tail, func(s Stream) Target { return &RELP{s} }},
		{"syslog", `
global(defaultNetstreamDriverCAFile="DIR/ca.pem" defaultNetstreamDriverCertFile="DIR/cert.pem" defaultNetstreamDriverKeyFile="DIR/key.pem")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/name" permittedPeer=["node-1.test"] maxFrameSize="1000000")
input(type="imtcp" address="127.0.0.1" port="PORT" ruleset="audit")` + tail, func(s Stream) Target { return &Syslog{Stream: s} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ca := newAuthority(t)
			r := newRsyslog(t, preamble+tt.input, func(dir string) { ca.write(dir, ca.server()) })
			l := newLog(t)
			want := appendTexts(t, l)
			run(t, config(l, t.TempDir(), tt.target(Stream{Address: r.address, TLS: ca.trusting(ca.client())})))
			for len(r.got()) < len(want) {
				time.Sleep(rest)
			}
			text, err := os.ReadFile(filepath.Join(r.dir, "out"))
			check(t, err)
			for i, line := range want {
				if !bytes.Contains(text, []byte(fmt.Sprintf(`[meta sequenceId="%d"] %s`+"\n", i+1, line))) {
					t.Errorf("rsyslog lacks %.300s", line)
				}
			}
		})
	}
}
