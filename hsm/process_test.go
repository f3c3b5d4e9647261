package hsm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
	"cryptoserve/hsm/internal/p11/p11test"
	"cryptoserve/hsm/internal/subprocess"
	"cryptoserve/tools/dev/testenv"
)

// lostModule is the error returned by a call when the helper process has exited.
var lostModule = &subprocess.LostError{Cause: errors.New("killed by the test")}

// signal sends s to the helper process.
func (r *fixture) signal(tb testing.TB, s syscall.Signal) {
	tb.Helper()
	if err := syscall.Kill(r.client.PID(), s); err != nil {
		tb.Fatal(err)
	}
	for s == syscall.SIGSTOP && !inState(r.client.PID(), "T") {
		time.Sleep(time.Millisecond)
	}
}

// The token must recover with the same keys each time the helper process is killed. Concurrent callers may see only
// retryable errors.
func TestInvariant05ModuleIsKilledAgainAndAgain(t *testing.T) {
	testenv.Slow(t)
	r := newToken(t)
	r.run(t)
	want := r.mustExpand(t)
	pub, blob, err := r.GenerateWrapped(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	failed := make(chan error, 1)
	go func() { // continuous background load
		defer close(failed)
		for ctx.Err() == nil {
			if out, err := r.Expand(context.Background(), []byte("info"), 32); err == nil && !bytes.Equal(out.Reveal(), want) {
				failed <- errors.New("another key")
				return
			} else if err != nil && !errors.Is(err, fault.HSMUnavailable) {
				failed <- err
				return
			}
			time.Sleep(time.Millisecond) // leave CPU time for the restarting helper
		}
	}()

	kills := 20
	if testenv.Quick() {
		kills = 5
	}

	var outages []time.Duration
	for range kills {
		time.Sleep(minBackOff) // an earlier exit would increase the restart backoff
		h, begin := r.health.Load(), time.Now()
		r.signal(t, syscall.SIGKILL)
		<-h.changed
		r.waitUp(t)
		outages = append(outages, time.Since(begin))
		for name, f := range operations(r, r.NodeSigner(), r.WrappedSigner(pub, blob)) {
			if err := f(t.Context()); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	stop()
	if err := <-failed; err != nil {
		t.Error(err)
	}
	t.Logf("outages: %v", outages)
}

func TestSilentHSMIsStalledBeforeItIsDown(t *testing.T) {
	testenv.Slow(t)
	r := provisionedFixture(t)
	r.load(t)
	r.healthTimeout = 10 * time.Second
	r.run(t)

	awaitStalled := func(want bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); r.Stalled() != want; time.Sleep(time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("got stalled %t and status %+v, want stalled %t", !want, r.Status(), want)
			}
		}
	}

	r.signal(t, syscall.SIGSTOP)
	awaitStalled(true)

	r.signal(t, syscall.SIGCONT)
	awaitStalled(false)
}

func TestCallThatHangsFailsAndTheModuleIsReplaced(t *testing.T) {
	testenv.Slow(t)
	r := provisionedFixture(t)
	r.cfg.Limit, r.cfg.Wait = 3*time.Second, time.Minute // only Limit may end the call
	r.load(t)
	want, before := r.mustExpand(t), r.client.PID()
	r.signal(t, syscall.SIGSTOP)
	if _, err := r.Expand(t.Context(), nil, 32); !errors.Is(err, fault.HSMUnavailable) {
		t.Errorf("Expand: got %v, want HSMUnavailable", err)
	}
	r.run(t)
	r.waitUp(t)
	if !bytes.Equal(want, r.mustExpand(t)) || r.client.PID() == before {
		t.Error("the module was not replaced")
	}
}

// An unanswered health check must kill the helper process long before the call timeout.
func TestFrozenModuleIsReplaced(t *testing.T) {
	r := provisionedFixture(t)
	r.cfg.Wait = 200 * time.Millisecond
	r.load(t)
	r.run(t)
	before := r.client.PID()
	r.signal(t, syscall.SIGSTOP)
	r.waitDown(t)
	r.waitServes(t)
	if r.client.PID() == before {
		t.Error("the module was not replaced")
	}
}

// If the helper process exits during a login, the PIN may have been wrong, so it must not be retried.
func TestPINIsNotTriedAgainWhenNobodyKnowsWhetherItWasRight(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	crash := p11test.Fault{Err: lostModule, Times: 1}
	wrap := r.cfg.wrapModule
	r.cfg.wrapModule = func(m p11.Module) p11.Module {
		w := wrap(m)
		r.faults.Set("C_Login", crash)
		return w
	}
	if _, err := Open(t.Context(), r.cfg); !errors.Is(err, ErrPIN) || r.faults.Calls("C_Login") != 1 {
		t.Fatalf("the first try, after which no supervisor may restart the daemon: %v", err)
	}
	if _, err := Open(t.Context(), r.cfg); !errors.Is(err, ErrPIN) || r.faults.Calls("C_Login") != 0 {
		t.Errorf("the second try: %v, %d logins", err, r.faults.Calls("C_Login"))
	}
	r.forgetPIN()
	r.cfg.wrapModule = wrap
	r.open(t)
	// A PIN that worked before may be retried as long as the token reports no failed attempts.
	r.faults.Set("C_Login", crash)
	r.run(t)
	r.signal(t, syscall.SIGKILL)
	r.waitDown(t)
	r.waitUp(t)
	if n := r.faults.Calls("C_Login"); n != 3 {
		t.Errorf("%d logins, want one at opening, one that was cut off and one more", n)
	}
	if err := r.cfg.checkPINAttempt("test", 0); err != nil {
		t.Errorf("afterwards: %v", err)
	}
	if err := r.cfg.tryPIN("test", 0, func() error { return lostModule }); err == nil {
		t.Error("a lost login counts as one that worked")
	}
	if err := r.cfg.checkPINAttempt("test", pkcs11.CKF_USER_PIN_COUNT_LOW); !errors.Is(err, ErrPIN) {
		t.Errorf("after the token counted a wrong PIN: %v", err)
	}
}

// The helper process must not inherit stray file descriptors, and the PIN must not appear in its command line or
// environment.
func TestModuleInheritsNothing(t *testing.T) {
	testenv.Slow(t)
	testenv.Require(t, testenv.CanInspectProcesses())
	leak, err := syscall.Open("/dev/null", syscall.O_RDONLY, 0) // deliberately without O_CLOEXEC
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(leak)
	r := newToken(t)
	proc := "/proc/" + strconv.Itoa(r.client.PID())
	links, err := os.ReadDir(proc + "/fd")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range links {
		to, err := os.Readlink(filepath.Join(proc, "fd", l.Name()))
		if err != nil {
			t.Fatal(err)
		}
		n, _ := strconv.Atoi(l.Name())
		// The Go runtime opens its own files for the poller and for cgroup limits.
		own := n <= 3 || strings.HasPrefix(to, "anon_inode:") || strings.HasPrefix(to, "/sys/") || strings.HasPrefix(to, r.store.Dir())
		if !own || n > 0 && to == "/dev/null" {
			t.Errorf("descriptor %d is %s", n, to)
		}
	}
	for _, name := range []string{"cmdline", "environ"} {
		text, err := os.ReadFile(filepath.Join(proc, name))
		if err != nil || len(text) == 0 || bytes.Contains(text, []byte(testPIN)) {
			t.Errorf("%s: %d bytes, %v", name, len(text), err)
		}
	}
	// SIGTERM must be caught rather than ignored. Processes spawned by the module would inherit an ignored signal and
	// not stop with the service.
	status, err := os.ReadFile(proc + "/status")
	terminate := regexp.MustCompile(`SigIgn:\s+[0-9a-f]{12}[0-38-b].*\nSigCgt:\s+[0-9a-f]{12}[4-7c-f]`) // the SIGTERM bit
	if err != nil || !terminate.Match(status) {
		t.Errorf("SIGTERM is not caught, or ignored: %v\n%s", err, status)
	}
	limits, err := os.ReadFile(proc + "/limits")
	if err != nil || !regexp.MustCompile(`Max core file size +0 +0 `).Match(limits) {
		t.Errorf("core files are not switched off: %v\n%s", err, limits)
	}
}

// openAndWait runs in a child process. It opens a token, prints the helper's PID and waits to be killed.
func openAndWait(o childRequest) error {
	var client *subprocess.Client
	c := o.config()
	c.wrapModule = func(m p11.Module) p11.Module {
		client = m.(*subprocess.Client)
		return m
	}
	if _, err := Open(context.Background(), c); err != nil {
		return err
	}
	fmt.Println(client.PID())
	time.Sleep(time.Hour) // until it is killed
	return nil
}

func TestModuleDiesWithItsParent(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := newFixture(t)
	line, err := json.Marshal(childRequest{Module: r.cfg.Module, Env: r.cfg.Env, Token: testLabel, PIN: []byte(testPIN)})
	if err != nil {
		t.Fatal(err)
	}
	parent := exec.CommandContext(t.Context(), "/proc/self/exe")
	parent.Env = append(os.Environ(), childVariable+"=open and wait")
	parent.Stdin = bytes.NewReader(line)
	out, err := parent.StdoutPipe()
	if err == nil {
		err = parent.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var module int
	if _, err := fmt.Fscanln(out, &module); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(module, 0); err != nil {
		t.Fatalf("there is no process %d: %v", module, err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait()
	// An exited process remains a zombie until it is reaped. The test timeout bounds this loop.
	for syscall.Kill(module, 0) == nil && !inState(module, "Z") {
		time.Sleep(time.Millisecond)
	}
}

// inState reports whether the process has the given state letter in /proc/PID/stat.
func inState(pid int, state string) bool {
	status, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err == nil && strings.Contains(string(status), ") "+state+" ")
}
