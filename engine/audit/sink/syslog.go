package sink

import (
	"context"
	"io"
	"net"
	"strconv"
	"time"
)

// Syslog is a Target that sends syslog over TLS (RFC 5425) or over TCP with octet counting (RFC 6587 section 3.4.1).
// The protocol has no acknowledgments.
type Syslog struct {
	Stream
}

const (
	// syslogAckDelay is how long a connection must stay open after a record was sent before the record counts as
	// delivered.
	syslogAckDelay = 30 * time.Second
	// tcpUserTimeout is how long sent data may go without a TCP ACK before the connection is dropped. It is shorter
	// than syslogAckDelay, so a record never counts as delivered unless it reached the collector's host.
	tcpUserTimeout = 20 * time.Second
)

func (t *Syslog) open(ctx context.Context, o options) (collector, error) {
	conn, err := t.Stream.open(ctx, o.timeout, drain)
	if err != nil {
		return nil, err
	}
	return &syslogCollector{connection: conn, encoder: encoder{format: o.format, node: o.node}}, nil
}

// drain discards all input until the connection closes.
func drain(c net.Conn) error {
	if _, err := io.Copy(io.Discard, c); err != nil {
		return err
	}
	return errClosedByCollector
}

func (t *Syslog) ackDelay() time.Duration { return syslogAckDelay }

type syslogCollector struct {
	*connection
	encoder       encoder
	message, sent []byte
}

// send writes the records, each as LENGTH SP MESSAGE.
func (c *syslogCollector) send(ctx context.Context, records []record) (int, error) {
	c.sent = c.sent[:0]
	for i := range records {
		c.message = c.encoder.message(c.message[:0], &records[i])
		c.sent = strconv.AppendInt(c.sent, int64(len(c.message)), 10)
		c.sent = append(append(c.sent, ' '), c.message...)
	}
	if err := c.connection.send(ctx, c.sent); err != nil {
		return 0, err
	}
	return len(records), nil
}
