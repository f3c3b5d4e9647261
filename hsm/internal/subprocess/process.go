package subprocess

import (
	"bufio"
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

// process is one life of the child.
type process struct {
	pid      int
	conn     *os.File
	out      sender
	kill     func()
	onExit   func(error)
	expected atomic.Bool   // nobody needs to know that it ends
	exited   chan struct{} // closed when nothing of the process is left
	output   io.Closer     // what it writes; nil if nobody reads that
	logDone  chan struct{} // closed when nobody reads that any more
	callers  sync.Pool     // of *caller

	in *bufio.Reader // belongs to the caller whose turn it is to read

	mu           sync.Mutex
	lastNumber   uint64
	calls        map[uint64]*pendingCall // that have no reply yet
	reading      bool                    // somebody has the turn
	lastSlowCall time.Time               // when the last slow call returned
	cause        error                   // why the process ended
}

// pendingCall is a call that awaits its reply. One of them reads for all and then gives the turn to another one.
// Reading blocks a thread, as a call to the module in this process does: that takes a third of the time of the way
// through Go's poller.
type pendingCall struct {
	number  uint64
	waiting bool        // it can take the turn
	replies chan []byte // a reply; nil when it is its turn, or the process ended
	slow    bool        // its call may take long
	timeout time.Duration
	timer   *time.Timer // calls overdue after limit
}

// newProcess returns a process that is spoken to through conn and ended by kill.
func newProcess(conn *os.File, kill func(), onExit func(error)) *process {
	return &process{conn: conn, out: sender{to: conn}, in: bufio.NewReaderSize(conn, bufferSize), kill: kill, onExit: onExit,
		exited: make(chan struct{}), calls: map[uint64]*pendingCall{}}
}

// start runs this program again as the child, and returns once it runs.
func start(c *Config) (*process, error) {
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer func() { _ = theirs.Close() }() // the child has its own
	output, say, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	defer func() { _ = say.Close() }()
	command := selfCommand()
	command.Env = append(os.Environ(), c.Env...)
	command.ExtraFiles = []*os.File{theirs}
	command.Stdout, command.Stderr = say, say
	p := newProcess(ours, func() { _ = command.Process.Kill() }, c.OnExit) // a process that has ended is no error
	started := make(chan error)
	go func() {
		// The child gets its signal when the thread ends that started it, so this one stays until the child has ended.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := command.Start()
		started <- err
		if err != nil {
			return
		}
		if err = command.Wait(); err == nil {
			err = errors.New("it returned")
		}
		p.terminate(fmt.Errorf("the process of the PKCS#11 module ended: %w", err))
		close(p.exited)
	}()
	if err := <-started; err != nil {
		return nil, errors.Join(fmt.Errorf("start a process for the PKCS#11 module: %w", err), ours.Close(), output.Close())
	}
	p.pid = command.Process.Pid
	p.log(output, c)
	return p, nil
}

// log takes what the process writes into the log until stop.
func (p *process) log(output io.ReadCloser, c *Config) {
	p.output, p.logDone = output, make(chan struct{})
	go func() {
		defer close(p.logDone)
		logLines(output, c)
	}()
}

// socketPair returns a connection for this process, and its other end to pass on. Neither is for Go's poller.
func socketPair() (ours, theirs *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("make a socket for the PKCS#11 module: %w", err)
	}
	syscall.CloseOnExec(pair[0])
	syscall.CloseOnExec(pair[1])
	return os.NewFile(uintptr(pair[0]), "module"), os.NewFile(uintptr(pair[1]), "daemon"), nil // #nosec G115 -- descriptors
}

// call sends a request and waits for its reply, slowFactor times as long if it is slow. The reply is never nil.
func (p *process) call(r *request, limit time.Duration) (*reply, error) {
	c, _ := p.callers.Get().(*pendingCall)
	if c == nil {
		c = &pendingCall{replies: make(chan []byte, 1)}
		c.timer = time.AfterFunc(time.Hour, func() { p.onTimeout(c) })
	}
	if c.slow, c.timeout = r.call.slow(), limit; c.slow {
		c.timeout *= slowFactor
	}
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

// exchange returns the message that answers a request, or why the process ended.
func (p *process) exchange(c *pendingCall, r *request) ([]byte, error) {
	p.mu.Lock()
	if p.cause != nil {
		defer p.mu.Unlock()
		return nil, p.cause
	}
	p.lastNumber++
	number := p.lastNumber
	c.number, c.waiting = number, false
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

// onTimeout ends the process because a call has not returned in time. While a slow one runs others get more: many modules work on one call at
// a time.
func (p *process) onTimeout(c *pendingCall) {
	p.mu.Lock()
	waits := p.cause == nil && p.calls[c.number] == c
	more := waits && !c.slow && p.slowWithin(c.timeout)
	if more {
		c.timer.Reset(c.timeout)
	}
	p.mu.Unlock()
	if waits && !more {
		p.terminate(errors.New("a call to the PKCS#11 module did not return in time, so its process was ended"))
	}
}

// slowWithin reports whether a slow call runs, or did so less than d ago. The caller holds mu.
func (p *process) slowWithin(d time.Duration) bool {
	for _, c := range p.calls {
		if c.slow {
			return true
		}
	}
	return time.Since(p.lastSlowCall) < d
}

// exitCause returns why the process ended, nil while it has not.
func (p *process) exitCause() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cause
}

// read hands out replies until the one to this call comes, and then gives the turn to another caller.
func (p *process) read(number uint64) ([]byte, error) {
	for {
		n, message, err := readFrame(p.in)
		if err != nil {
			return nil, p.protocolError(err)
		}
		p.mu.Lock()
		c := p.calls[n]
		delete(p.calls, n)
		if c != nil && c.slow {
			p.lastSlowCall = time.Now()
		}
		if n == number {
			p.handOffRead()
			p.mu.Unlock()
			return message, nil
		}
		p.mu.Unlock()
		if c == nil {
			return nil, p.protocolError(fmt.Errorf("%w: a reply to nobody", errFrame))
		}
		select {
		case c.replies <- message:
		default: // it was told that the process ended, and may be gone
		}
	}
}

// handOffRead gives the turn to somebody who waits. Without one the next caller takes it.
func (p *process) handOffRead() {
	for _, c := range p.calls {
		if c.waiting && p.cause == nil {
			c.replies <- nil
			return
		}
	}
	p.reading = false
}

// protocolError ends a process that does not answer as it should, and returns why it ended: by itself, if it did so before.
func (p *process) protocolError(err error) error {
	if !errors.Is(err, errFrame) {
		p.kill()
		select {
		case <-p.exited: // end was told how
		case <-time.After(exitTimeout):
		}
	}
	p.terminate(fmt.Errorf("the process of the PKCS#11 module broke off: %w", err))
	return p.exitCause()
}

// err returns the error that the other side had.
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

// terminate kills the process and fails every call. The first cause counts.
func (p *process) terminate(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cause != nil {
		return
	}
	p.cause = cause
	p.kill()
	// Whoever reads notices this, also when a process that the module started keeps the other end open.
	if raw, err := p.conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) }) // #nosec G115 -- a descriptor
	}
	for _, c := range p.calls {
		select {
		case c.replies <- nil:
		default: // it has the turn
		}
	}
	if p.onExit != nil && !p.expected.Load() {
		go p.onExit(&LostError{cause})
	}
}

// exitTimeout is how long the end of a process that was killed is waited for. A driver can hold it longer.
const exitTimeout = time.Second

// stop ends the process and waits until nothing of it is left. No call may run. Afterwards Config.Redact is not read any more.
func (p *process) stop() {
	p.expected.Store(true)
	p.terminate(errors.New("the PKCS#11 module was finalized"))
	select {
	case <-p.exited:
	case <-time.After(exitTimeout):
	}
	_ = p.conn.Close() // nothing is lost with it
	if p.output != nil {
		select {
		case <-p.logDone:
		case <-time.After(exitTimeout): // a program that the module started keeps the other end open
			_ = p.output.Close()
			<-p.logDone
		}
	}
}
