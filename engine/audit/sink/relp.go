package sink

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"syscall"
	"time"

	"cryptoserve/engine/redact"
)

// RELP is a Target that uses the Reliable Event Logging Protocol, as implemented by rsyslog. The collector acknowledges
// each record.
type RELP struct{ Stream }

const (
	// relpWindow is the maximum number of unacknowledged records. It allows 50,000 records/s at a 20 ms round-trip time.
	relpWindow = 1024
	// maxTransaction is the highest RELP transaction number, after which numbering wraps to 1.
	maxTransaction = 999_999_999
	// maxRELPResponse is the maximum size in bytes of the data in a RELP response.
	maxRELPResponse = 64 << 10
	// closeTimeout bounds the wait for a collector to close the session.
	closeTimeout = time.Second

	relpOffers = "relp_version=0\nrelp_software=cryptoserve\ncommands=syslog"
	relpOK     = "200"
)

// response is a collector's response to one command.
type response struct {
	transaction int
	code, text  string
}

func (t *RELP) open(ctx context.Context, o options) (collector, error) {
	c := &relpCollector{encoder: encoder{format: o.format, node: o.node}, responses: make(chan response, relpWindow+1)}
	var err error
	c.connection, err = t.Stream.open(ctx, o.timeout, func(conn net.Conn) error { return readResponses(conn, c.responses) })
	if err != nil {
		return nil, err
	}
	err = c.connection.send(ctx, c.frame(nil, "open", []byte(relpOffers)))
	if err == nil {
		err = c.await(ctx)
	}
	if err != nil {
		c.connection.close()
		return nil, fmt.Errorf("open RELP session: %w", err)
	}
	return c, nil
}

func (*RELP) ackDelay() time.Duration { return 0 }

type relpCollector struct {
	*connection
	encoder       encoder
	responses     chan response
	last, taken   int // transaction numbers of the last command and the last response
	broken        bool
	message, sent []byte
}

// frame adds a command to b: TXNR SP COMMAND SP DATALEN [SP DATA] LF.
func (c *relpCollector) frame(b []byte, command string, data []byte) []byte {
	c.last = c.last%maxTransaction + 1
	b = strconv.AppendInt(b, int64(c.last), 10)
	b = append(append(append(b, ' '), command...), ' ')
	b = strconv.AppendInt(b, int64(len(data)), 10)
	if len(data) > 0 {
		b = append(append(b, ' '), data...)
	}
	return append(b, '\n')
}

// send sends records until the collector has acknowledged all of them, with up to relpWindow records in flight. If the
// collector closes the session before it acknowledges any, that counts as a rejection, because rsyslog closes the
// session when a record exceeds its maxDataSize.
func (c *relpCollector) send(ctx context.Context, records []record) (taken int, err error) {
	defer func() {
		c.broken = err != nil
		if taken == 0 && (errors.Is(err, errClosedByCollector) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)) {
			err = errDisconnected
		}
	}()
	for sent := 0; taken < len(records); {
		if sent-taken <= relpWindow/2 && sent < len(records) {
			c.sent = c.sent[:0]
			for ; sent < len(records) && sent-taken < relpWindow; sent++ {
				c.message = c.encoder.message(c.message[:0], &records[sent])
				c.sent = c.frame(c.sent, "syslog", c.message)
			}
			if err := c.connection.send(ctx, c.sent); err != nil {
				return taken, err
			}
		}
		if err := c.await(ctx); err != nil {
			return taken, err
		}
		taken++
	}
	return taken, nil
}

// await waits for the response to the oldest outstanding command. Responses arrive in command order.
func (c *relpCollector) await(ctx context.Context) error {
	var a response
	select {
	case a = <-c.responses:
	default:
		timeout := time.NewTimer(c.timeout)
		defer timeout.Stop()
		select {
		case a = <-c.responses:
		case <-c.done:
			select {
			case a = <-c.responses: // received before the connection closed
			default:
				return c.err
			}
		case <-timeout.C:
			return fmt.Errorf("the collector did not respond within %v", c.timeout)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	if c.taken = c.taken%maxTransaction + 1; a.transaction != c.taken {
		return fmt.Errorf("the collector responded to transaction %d, expected %d", a.transaction, c.taken)
	}
	if a.code != relpOK {
		return rejectedError{fmt.Sprintf("the collector returned %.3q %.100q", a.code, redact.Text(a.text))}
	}
	return nil
}

// close closes the RELP session gracefully, if possible, and then the connection.
func (c *relpCollector) close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if !c.broken && c.connection.send(ctx, c.frame(nil, "close", nil)) == nil {
		select {
		case <-c.done:
		case <-ctx.Done():
		}
	}
	c.connection.close()
}

// readResponses reads frames from the collector until the connection closes.
func readResponses(conn net.Conn, responses chan<- response) error {
	r := bufio.NewReader(conn)
	for {
		a, command, err := readFrame(r)
		switch {
		case errors.Is(err, io.EOF), err == nil && command == "serverclose":
			return errClosedByCollector
		case err != nil:
			return err
		case a.transaction == 0: // a RELP hint, which is not a response
			continue
		case command != "rsp":
			return fmt.Errorf("the collector sent the command %.32q instead of a response", command)
		}
		select {
		case responses <- a:
		default:
			return errors.New("the collector sent more responses than there were commands")
		}
	}
}

var errFrame = errors.New("the collector sent an invalid RELP frame; check that the port serves RELP and that the sink's " +
	"TLS setting matches the collector's")

// readFrame reads one frame. The collector is untrusted, so the length of every field is limited.
func readFrame(r *bufio.Reader) (a response, command string, err error) {
	head, err := r.Peek(1)
	if err != nil {
		return a, "", err
	}
	if head[0] < '0' || head[0] > '9' {
		return a, "", errFrame
	}
	field := func(limit int) (text []byte, end byte, err error) {
		for len(text) <= limit {
			c, err := r.ReadByte()
			if err != nil {
				return nil, 0, err
			}
			if c == ' ' || c == '\n' {
				return text, c, nil
			}
			text = append(text, c)
		}
		return nil, 0, errFrame
	}
	const digits, letters = 9, 32
	number, _, err := field(digits)
	if err != nil {
		return a, "", err
	}
	name, _, err := field(letters)
	if err != nil {
		return a, "", err
	}
	size, end, err := field(digits)
	if err != nil {
		return a, "", err
	}
	length, wrong := strconv.Atoi(string(size))
	if a.transaction, err = strconv.Atoi(string(number)); err != nil || wrong != nil || length < 0 || length > maxRELPResponse {
		return a, "", errFrame
	}
	if end == '\n' {
		if length > 0 {
			return a, "", errFrame
		}
		return a, string(name), nil
	}
	data := make([]byte, length+1)
	if _, err := io.ReadFull(r, data); err != nil {
		return a, "", err
	}
	if data[length] != '\n' {
		return a, "", errFrame
	}
	first, _, _ := bytes.Cut(data[:length], []byte("\n"))
	code, text, _ := bytes.Cut(first, []byte(" "))
	a.code, a.text = string(code), string(text)
	return a, string(name), nil
}
