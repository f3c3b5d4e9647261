package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// maxCallTime is the maximum timeout for a handler. It is also the default if the caller sets no timeout.
	maxCallTime = time.Minute
	// rpcIdleTimeout is how long the server keeps an idle connection open. A live client pings more often than this.
	rpcIdleTimeout = time.Minute
)

// serverConn is the server side of an RPC connection.
type serverConn struct {
	*framedConn
	t      *Transport
	ctx    context.Context
	cancel context.CancelFunc
	slots  chan struct{}

	mu      sync.Mutex
	running map[uint64]context.CancelFunc
}

// serveCalls serves RPCs until the connection closes.
func (t *Transport) serveCalls(c *memberConn) {
	slots, _ := t.slots.LoadOrStore(c.node, make(chan struct{}, maxCallsPerNode))
	s := &serverConn{
		framedConn: newFramedConn(c), t: t, slots: slots.(chan struct{}),
		running: map[uint64]context.CancelFunc{},
	}
	s.ctx, s.cancel = context.WithCancel(t.ctx)
	defer s.cancel()
	if !t.spawn(s.writeLoop) {
		s.closeWithError(ErrClosed)
		return
	}
	err := s.readLoop()
	s.closeWithError(err)
	if errors.Is(err, errFrame) {
		t.warnings.warn(msgMalformedFrame, slog.String("node", c.node), slog.Any("error", err))
	}
}

func (s *serverConn) readLoop() error {
	r := bufio.NewReaderSize(s.framedConn, bufferBytes)
	for {
		if err := s.conn.SetReadDeadline(time.Now().Add(rpcIdleTimeout)); err != nil {
			return err
		}
		f, err := readFrame(r)
		if err != nil {
			return err
		}
		if err := s.handleFrame(f); err != nil {
			return err
		}
	}
}

func (s *serverConn) handleFrame(f frame) error {
	switch f.kind {
	case kindRequest:
		return s.startRequest(f)
	case kindCancel:
		s.mu.Lock()
		defer s.mu.Unlock()
		if cancel := s.running[f.id]; cancel != nil {
			cancel()
		}
		return nil
	case kindPing:
		b := timing{wall: s.t.cfg.now()}.append(appendHeader(nil, kindPong, f.id, clockBytes))
		s.enqueue(outgoingFrame{head: b})
		return nil
	default:
		return fmt.Errorf("%w: unexpected frame type %d from the client", errFrame, f.kind)
	}
}

// startRequest starts the handler for a request. It verifies the caller's membership each time, so a removal takes
// effect as soon as this node applies it.
func (s *serverConn) startRequest(f frame) error {
	limit, method, payload, err := parseRequest(f.body)
	if err != nil {
		return err
	}
	if err := s.t.verifyStillMember(s.conn); err != nil {
		return err
	}
	began := time.Now()
	h := s.t.handlerFor(method)
	if h == nil {
		s.sendError(f.id, began, &RemoteError{Code: CodeNotReady, Detail: "the node is starting or sealed"})
		return nil
	}
	select {
	case s.slots <- struct{}{}:
	default:
		s.sendError(f.id, began, &RemoteError{Code: CodeBusy, Detail: fmt.Sprintf("%d calls from this node are already in progress", maxCallsPerNode)})
		return nil
	}
	if limit <= 0 || limit > maxCallTime {
		limit = maxCallTime
	}
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	s.mu.Lock()
	_, twice := s.running[f.id]
	if !twice {
		s.running[f.id] = cancel
	}
	s.mu.Unlock()
	started := !twice && s.t.spawn(func() {
		defer func() {
			s.mu.Lock()
			delete(s.running, f.id)
			s.mu.Unlock()
			cancel()
			<-s.slots
		}()
		s.respond(ctx, h, f.id, began, method, payload)
	})
	if !started {
		cancel()
		<-s.slots
		if twice {
			return fmt.Errorf("%w: duplicate request ID %d", errFrame, f.id)
		}
		return ErrClosed
	}
	return nil
}

func (s *serverConn) respond(ctx context.Context, h Handler, id uint64, began time.Time, method string, request []byte) {
	response, err := s.handle(ctx, h, method, request)
	if err == nil && len(response) > MaxMessageBytes {
		err = &RemoteError{Code: CodeTooLarge, Detail: fmt.Sprintf("the response of %d bytes exceeds the size limit", len(response))}
	}
	if err != nil {
		refused, ok := errors.AsType[*RemoteError](err)
		switch {
		case ok:
		case ctx.Err() != nil:
			refused = &RemoteError{Code: codeTimeout}
		default:
			refused = &RemoteError{Code: CodeInternal}
			s.t.warnings.log.DebugContext(ctx, "peer RPC failed", slog.String("node", s.conn.node), slog.String("method", method),
				slog.Any("error", err))
		}
		s.sendError(id, began, refused)
		return
	}
	s.enqueue(outgoingFrame{head: responseHeader(id, s.timing(began), len(response)), payload: response})
}

// handle calls the handler and converts a panic into CodeInternal.
func (s *serverConn) handle(ctx context.Context, h Handler, method string, request []byte) (response []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			s.t.warnings.warn(msgHandlerPanicked, slog.String("node", s.conn.node), slog.String("method", method),
				slog.String("stack", string(debug.Stack())))
			response, err = nil, &RemoteError{Code: CodeInternal}
		}
	}()
	return h(ctx, s.conn.node, method, request)
}

func (s *serverConn) sendError(id uint64, began time.Time, e *RemoteError) {
	s.enqueue(outgoingFrame{head: errorFrame(id, s.timing(began), e)})
}

func (s *serverConn) timing(began time.Time) timing {
	return timing{wall: s.t.cfg.now(), elapsed: time.Since(began)}
}
