package subprocess

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/internal/p11"
)

// process is one instance of the helper process.
type process struct {
	pid      int
	conn     *os.File
	out      sender
	kill     func()
	onExit   func(error)
	blocked  func(time.Duration) bool // Config.Blocked
	expected atomic.Bool              // the exit is intentional, so onExit is not called
	exited   chan struct{}            // closed when the process has been reaped
	output   io.Closer                // stdout and stderr; nil if not logged
	logDone  chan struct{}            // closed when logging stops
	callers  sync.Pool                // of *pendingCall

	loaderFailure string // the result of logLines; valid once logDone is closed

	in *bufio.Reader // used only by the caller that is reading replies

	mu           sync.Mutex
	lastNumber   uint64
	calls        map[uint64]*pendingCall // calls awaiting a reply
	reading      bool                    // a caller is reading replies for all calls
	lastReply    time.Time               // when the last call returned
	lastSlowCall time.Time               // when the last slow call returned
	cause        error                   // why the process exited
}

// pendingCall is a call that awaits its reply from the helper process.
//
// There is no dedicated reader goroutine. One waiting caller reads the replies for all calls until its own arrives, and
// then hands that role to another caller. The read blocks an OS thread, as an in-process module call would, and takes
// about a third of the time of a read through Go's network poller.
type pendingCall struct {
	number   uint64
	waiting  bool        // the caller is waiting and can take over reading
	replies  chan []byte // the reply, or nil to take over reading or signal an exit
	slow     bool        // see call.slow
	keygen   bool        // the call generates a key pair
	timeout  time.Duration
	advanced time.Time   // when an earlier call last returned
	timer    *time.Timer // calls onTimeout after timeout
}

// newProcess returns a process that communicates over conn. The kill function is called to stop it.
func newProcess(conn *os.File, kill func(), onExit func(error)) *process {
	return &process{conn: conn, out: sender{to: conn}, in: bufio.NewReaderSize(conn, bufferSize), kill: kill, onExit: onExit,
		exited: make(chan struct{}), calls: map[uint64]*pendingCall{}}
}

// start starts the current executable as the helper process.
func start(c *Config) (*process, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }() // the helper has its own copy
	output, say, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	defer func() { _ = say.Close() }()
	arguments := moduleArguments
	if c.Store {
		arguments = storeArguments
	}
	command := selfCommand(arguments)
	command.Env = append(os.Environ(), c.Env...)
	command.ExtraFiles = []*os.File{theirs}
	command.Stdout, command.Stderr = say, say
	p := newProcess(ours, func() { _ = command.Process.Kill() }, c.OnExit) // the process may already have exited
	p.blocked = c.Blocked
	started := make(chan error)
	go func() {
		// Pdeathsig fires when the starting thread exits, so keep this thread until the helper exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := command.Start()
		started <- err
		if err != nil {
			return
		}
		if c.Context != nil {
			defer context.AfterFunc(c.Context, func() { p.terminate(errors.New("the PKCS#11 helper process was stopped")) })()
		}
		if err = command.Wait(); err == nil {
			err = errors.New("exit status 0")
		}
		p.terminate(fmt.Errorf("the PKCS#11 helper process exited: %w", err))
		close(p.exited)
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("start the PKCS#11 helper process: %w", err), ours.Close(), output.Close())
	}
	p.pid = command.Process.Pid
	p.log(output, c)
	return p, nil
}

// log forwards the helper's output to the log until stop is called.
func (p *process) log(output io.ReadCloser, c *Config) {
	p.output, p.logDone = output, make(chan struct{})
	go func() {
		defer close(p.logDone)
		p.loaderFailure = logLines(output, c)
	}()
}

// socketPair returns the daemon's and the helper's ends of a connection. Both are blocking and bypass Go's network
// poller.
func socketPair() (ours, theirs *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("failed to create a socket for the PKCS#11 helper process: %w", err)
	}
	syscall.CloseOnExec(pair[0])
	syscall.CloseOnExec(pair[1])
	return os.NewFile(uintptr(pair[0]), "module"), os.NewFile(uintptr(pair[1]), "daemon"), nil // #nosec G115 -- descriptors
}

// call sends a request and waits up to limit for the reply. The returned reply is never nil, even on error.
func (p *process) call(r *request, limit time.Duration) (*reply, error) {
	c, _ := p.callers.Get().(*pendingCall)
	if c == nil {
		c = &pendingCall{replies: make(chan []byte, 1)}
		c.timer = time.AfterFunc(time.Hour, func() { p.onTimeout(c) })
	}
	c.slow, c.keygen, c.timeout = r.call.slow(), r.call == callGenerateKeyPair, limit
	message, err := p.exchange(c, r)
	if err != nil {
		c.timer.Stop()
		return &reply{}, &LostError{err}
	}
	if c.timer.Stop() {
		p.callers.Put(c)
	}
	a, err := parseReply(message)
	if err != nil {
		return &reply{}, &LostError{p.protocolError(err)}
	}
	return a, a.err()
}

// exchange sends a request and returns the reply message, or the cause of the process's exit.
func (p *process) exchange(c *pendingCall, r *request) ([]byte, error) {
	p.mu.Lock()
	if p.cause != nil {
		defer p.mu.Unlock()
		return nil, p.cause
	}
	p.lastNumber++
	number := p.lastNumber
	c.number, c.waiting, c.advanced = number, false, time.Time{}
	p.calls[number] = c
	c.timer.Reset(c.timeout)
	p.mu.Unlock()

	if err := p.out.send(number, r); err != nil {
		return nil, p.protocolError(err)
	}

	p.mu.Lock()
	turn := !p.reading && p.calls[number] != nil && p.cause == nil
	p.reading = p.reading || turn
	c.waiting = true
	p.mu.Unlock()
	if !turn {
		if message := <-c.replies; message != nil {
			return message, nil
		}
		if cause := p.exitCause(); cause != nil {
			return nil, cause
		}
	}
	return p.read(number)
}

// onTimeout kills the helper process when call c is overdue. If a slow call such as key pair generation is running or
// has just finished, it extends c's timeout instead, because many modules handle one call at a time.
func (p *process) onTimeout(c *pendingCall) {
	p.mu.Lock()
	waits := p.cause == nil && p.calls[c.number] == c
	left := time.Until(c.advanced.Add(c.timeout))
	if p.slowWithin(c.timeout) {
		left = c.timeout
	}
	more := waits && !c.slow && left > 0
	if more {
		c.timer.Reset(left)
	}
	p.mu.Unlock()
	switch {
	case !waits || more:
	case c.keygen:
		p.terminate(fmt.Errorf("C_GenerateKeyPair exceeded the profile's keygen_timeout of %v, "+
			"so the helper process was killed", c.timeout))
	default:
		p.terminate(errors.New("a PKCS#11 call timed out, so the helper process was killed"))
	}
}

// advanceQueue restarts the timeouts of the calls that may have been queued behind the call with the given number. Later
// calls do not count, so that their replies cannot hide a call that hangs. The caller must hold p.mu.
func (p *process) advanceQueue(returned uint64) {
	for number, c := range p.calls {
		if number > returned {
			c.advanced = p.lastReply
		}
	}
}

// slowWithin reports whether a slow call is running or finished less than d ago. The caller must hold p.mu.
func (p *process) slowWithin(d time.Duration) bool {
	for _, c := range p.calls {
		if c.slow {
			return true
		}
	}
	return time.Since(p.lastSlowCall) < d || p.blocked != nil && p.blocked(d)
}

// exitCause returns why the process exited, or nil if it is running.
func (p *process) exitCause() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cause
}

// read reads replies from the helper process and delivers each to its caller. When the reply with the given request
// number arrives, read hands the reader role to another waiting caller and returns that reply.
func (p *process) read(number uint64) ([]byte, error) {
	for {
		n, message, err := readFrame(p.in)
		if err != nil {
			return nil, p.protocolError(err)
		}
		p.mu.Lock()
		c := p.calls[n]
		delete(p.calls, n)
		p.lastReply = time.Now()
		p.advanceQueue(n)
		if c != nil && c.slow {
			p.lastSlowCall = p.lastReply
		}
		if n == number {
			p.handOffRead()
			p.mu.Unlock()
			return message, nil
		}
		p.mu.Unlock()
		if c == nil {
			return nil, p.protocolError(fmt.Errorf("%w: reply to an unknown request", errFrame))
		}
		select {
		case c.replies <- message:
		default: // the caller was already notified of the exit
		}
	}
}

// handOffRead wakes a waiting caller to take over reading replies. If no caller is waiting, the next one to send a
// request becomes the reader.
func (p *process) handOffRead() {
	for _, c := range p.calls {
		if c.waiting && p.cause == nil {
			c.replies <- nil
			return
		}
	}
	p.reading = false
}

// protocolError kills the helper process after a communication failure and returns the error that pending calls should
// report. If the process had already exited, the error describes that exit instead of err.
func (p *process) protocolError(err error) error {
	if !errors.Is(err, errFrame) {
		p.kill()
		select {
		case <-p.exited: // terminate has recorded the exit status
		case <-time.After(exitTimeout):
		}
	}
	p.terminate(fmt.Errorf("communication with the PKCS#11 helper process failed: %w", err))
	return p.exitCause()
}

// err returns the error in the reply, if any.
func (r *reply) err() (err error) {
	switch {
	case r.code != pkcs11.CKR_OK:
		err = pkcs11.Error(r.code)
	case len(r.text) > 0:
		err = errors.New(string(r.text))
	default:
		return nil
	}
	if r.initFailed {
		return &p11.InitError{Err: err}
	}
	return err
}

// terminate kills the helper process and fails every pending call with cause. Only the first call to terminate has an
// effect.
func (p *process) terminate(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cause != nil {
		return
	}
	p.cause = cause
	p.kill()
	// Shutdown unblocks the reader even if a process started by the module holds the other end open.
	if raw, err := p.conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // #nosec G115 -- a descriptor
	}
	for _, c := range p.calls {
		select {
		case c.replies <- nil:
		default: // this caller is reading; the shutdown wakes it
		}
	}
	if p.onExit != nil && !p.expected.Load() {
		go p.onExit(&LostError{cause})
	}
}

// exitTimeout is how long to wait for a killed helper process to exit. A process that is blocked in a kernel driver may
// not exit immediately.
const exitTimeout = time.Second

// stop kills the process and waits for it to exit. No call may be running. Config.Redact is not read after stop returns.
func (p *process) stop() {
	p.expected.Store(true)
	p.terminate(errors.New("the PKCS#11 module was finalized"))
	select {
	case <-p.exited:
	case <-time.After(exitTimeout):
	}
	_ = p.conn.Close() // no data is pending
	if p.output != nil {
		select {
		case <-p.logDone:
		case <-time.After(exitTimeout): // a process started by the module holds the pipe open
			_ = p.output.Close()
			<-p.logDone
		}
	}
}

// abandon stops a process that has failed to start up with err. It returns err, or a *LoadError with the real cause if
// the dynamic loader has ended the process.
func (p *process) abandon(err error) error {
	p.stop()

	_, lost := errors.AsType[*LostError](err)
	if lost && p.loaderFailure != "" {
		return &LoadError{fmt.Errorf("%s; install the library versions that the vendor requires", p.loaderFailure)}
	}
	return err
}
