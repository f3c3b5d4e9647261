package transport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// MaxMessageBytes is the size limit in bytes for a request or response.
const MaxMessageBytes = 4 << 20

const (
	maxMethodBytes = 255
	maxCodeBytes   = 255
	maxDetailBytes = 4 << 10

	frameHeaderBytes = 4 + 1 + 8
	// maxBodyBytes is the size limit for a frame after its header.
	maxBodyBytes = MaxMessageBytes + 1<<10
	clockBytes   = 8 + 8

	bufferBytes  = 32 << 10
	queueFrames  = 256
	writeTimeout = 10 * time.Second // for flushing the queued frames
)

// Frame kinds.
const (
	kindRequest  byte = 1
	kindResponse byte = 2
	kindError    byte = 3
	kindCancel   byte = 4
	kindPing     byte = 5
	kindPong     byte = 6
)

var errFrame = errors.New("malformed RPC frame")

// frame is a received frame. See the package documentation for the body layouts.
type frame struct {
	kind byte
	id   uint64
	body []byte
}

// readFrame reads one frame. For large frames it allocates as data arrives instead of trusting the length field.
func readFrame(r *bufio.Reader) (frame, error) {
	var head [frameHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	n := int(binary.BigEndian.Uint32(head[:4]))
	f := frame{kind: head[4], id: binary.BigEndian.Uint64(head[5:])}
	if n < frameHeaderBytes-4 || n > frameHeaderBytes-4+maxBodyBytes || f.kind < kindRequest || f.kind > kindPong {
		return frame{}, fmt.Errorf("%w: kind %d, length %d", errFrame, f.kind, n)
	}
	n -= frameHeaderBytes - 4
	if n <= bufferBytes {
		f.body = make([]byte, n)
		_, err := io.ReadFull(r, f.body)
		return f, unexpectedEOF(err)
	}
	var b bytes.Buffer
	_, err := io.CopyN(&b, r, int64(n))
	f.body = b.Bytes()
	return f, unexpectedEOF(err)
}

func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// appendHeader appends a frame header to b. extra is the length of the frame's body in bytes.
func appendHeader(b []byte, kind byte, id uint64, extra int) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameHeaderBytes-4+extra)) //nolint:gosec // bounded by maxBodyBytes
	return binary.BigEndian.AppendUint64(append(b, kind), id)
}

// requestHeader returns a request frame without its payload. A limit of 0 means no timeout.
func requestHeader(id uint64, limit time.Duration, method string, payload int) []byte {
	extra := 4 + 1 + len(method) + payload
	b := appendHeader(make([]byte, 0, frameHeaderBytes+5+len(method)), kindRequest, id, extra)
	ms := min(max(limit.Milliseconds(), 0), 1<<31)
	if limit > 0 && ms == 0 {
		ms = 1
	}
	b = binary.BigEndian.AppendUint32(b, uint32(ms))
	return append(append(b, byte(len(method))), method...) //nolint:gosec // Call bounds it
}

func parseRequest(body []byte) (limit time.Duration, method string, payload []byte, err error) {
	if len(body) < 5 || len(body) < 5+int(body[4]) || body[4] == 0 {
		return 0, "", nil, fmt.Errorf("%w: invalid request header", errFrame)
	}
	limit = time.Duration(binary.BigEndian.Uint32(body)) * time.Millisecond
	n := 5 + int(body[4])
	return limit, string(body[5:n]), body[n:], nil
}

// timing holds the peer's wall clock time and the time that the peer spent on the request. Both are sent in the
// response.
type timing struct {
	wall    time.Time
	elapsed time.Duration
}

func (c timing) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(c.wall.UnixNano()))
	return binary.BigEndian.AppendUint64(b, uint64(max(c.elapsed, 0).Nanoseconds())) //nolint:gosec // encoded as a signed 64-bit integer
}

func parseTiming(body []byte) (timing, []byte, error) {
	if len(body) < clockBytes {
		return timing{}, nil, fmt.Errorf("%w: truncated timing fields", errFrame)
	}
	wall, taken := int64(binary.BigEndian.Uint64(body)), int64(binary.BigEndian.Uint64(body[8:])) //nolint:gosec // encoded as a signed 64-bit integer
	return timing{wall: time.Unix(0, wall), elapsed: time.Duration(taken)}, body[clockBytes:], nil
}

// responseHeader returns a response frame without its payload.
func responseHeader(id uint64, c timing, payload int) []byte {
	return c.append(appendHeader(make([]byte, 0, frameHeaderBytes+clockBytes), kindResponse, id, clockBytes+payload))
}

func errorFrame(id uint64, c timing, e *RemoteError) []byte {
	code, detail := truncate(e.Code, maxCodeBytes), truncate(e.Detail, maxDetailBytes)
	b := c.append(appendHeader(nil, kindError, id, clockBytes+1+len(code)+len(detail)))
	return append(append(append(b, byte(len(code))), code...), detail...) //nolint:gosec // truncated to maxCodeBytes above
}

func parseErrorFrame(body []byte) (*RemoteError, error) {
	if len(body) < 1 || len(body) < 1+int(body[0]) {
		return nil, fmt.Errorf("%w: truncated error response", errFrame)
	}
	n := 1 + int(body[0])
	return &RemoteError{Code: string(body[1:n]), Detail: string(body[n:])}, nil
}

func truncate(s string, n int) string { return s[:min(len(s), n)] }

// outgoingFrame is a queued RPC frame. Its header and payload are kept separate, so that a large payload is not copied.
type outgoingFrame struct {
	head, payload []byte
	// claim, if not nil, is called just before sending. The frame is skipped if it returns false.
	claim func() bool
}

// framedConn is an RPC connection with a queue of outgoing frames, which a single goroutine writes to the network.
type framedConn struct {
	conn      *memberConn
	queue     chan outgoingFrame
	done      chan struct{} // closed after conn is closed
	bytesRead atomic.Uint64 // total bytes received
	// writingLarge is set while a large payload is being written, which delays any queued ping.
	writingLarge atomic.Bool

	once sync.Once
	err  error // reason for closing; set before done is closed
}

func newFramedConn(c *memberConn) *framedConn {
	return &framedConn{conn: c, queue: make(chan outgoingFrame, queueFrames), done: make(chan struct{})}
}

// closeWithError closes the connection. Nothing is sent after done is closed.
func (p *framedConn) closeWithError(err error) {
	p.once.Do(func() {
		p.err = err
		_ = p.conn.Close()
		close(p.done)
	})
}

func (p *framedConn) isClosed() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Read reads from the connection and updates bytesRead.
func (p *framedConn) Read(b []byte) (int, error) {
	n, err := p.conn.Read(b)
	p.bytesRead.Add(uint64(n)) //nolint:gosec // a count
	return n, err
}

// enqueue queues a frame, blocking until there is room or the connection closes.
func (p *framedConn) enqueue(o outgoingFrame) {
	select {
	case p.queue <- o:
	case <-p.done:
	}
}

// tryEnqueue queues a frame if there is room.
func (p *framedConn) tryEnqueue(o outgoingFrame) {
	select {
	case p.queue <- o:
	default:
	}
}

// writeLoop writes queued frames in batches until the connection closes.
func (p *framedConn) writeLoop() {
	w := bufio.NewWriterSize(p.conn, bufferBytes)
	for {
		select {
		case <-p.done:
			return
		case o := <-p.queue:
			if err := p.send(w, o); err != nil {
				p.closeWithError(err)
				return
			}
		}
	}
}

func (p *framedConn) send(w *bufio.Writer, o outgoingFrame) error {
	if err := p.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	for {
		if o.claim == nil || o.claim() {
			if _, err := w.Write(o.head); err != nil {
				return err
			}
			large := len(o.payload) > bufferBytes
			p.writingLarge.Store(large)
			_, err := w.Write(o.payload)
			p.writingLarge.Store(false)
			if err != nil {
				return err
			}
		}
		select {
		case o = <-p.queue:
		default:
			return w.Flush()
		}
	}
}
