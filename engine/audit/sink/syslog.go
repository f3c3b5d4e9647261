package sink

import (
	"context"
	"io"
	"net"
	"strconv"
	"time"
)

// Syslog is a collector that takes syslog over TLS (RFC 5425) or TCP with octet counting (RFC 6587 section 3.4.1). It acknowledges nothing.
type Syslog struct {
	Stream
}

const (
	// syslogAckDelay is how long a connection must live on behind a record until that counts as taken.
	syslogAckDelay = 30 * time.Second
	// tcpUserTimeout is how long sent data may remain unacknowledged before the connection is dropped. It is shorter
	// than settled, so that nothing counts as taken that did not reach that machine.
	tcpUserTimeout = 20 * time.Second
)

func (t *Syslog) open(ctx context.Context, o options) (collector, error) {
	conn, err := t.Stream.open(ctx, o.timeout, drain)
	if err != nil {
		return nil, err
	}
	return &syslogCollector{connection: conn, encoder: encoder{format: o.format, node: o.node}}, nil
}

// drain waits for the end of a connection on which nothing comes that says anything.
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
