package bench

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http/httputil"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

const (
	encryptPath = "/api/v1/crypto/encrypt"
	decryptPath = "/api/v1/crypto/decrypt"
	// benchContext is the built-in context of the benchmark requests, with the settings of a new installation.
	benchContext = "default"
	// warmUp is the number of requests sent on each connection before measurement starts.
	warmUp = 20
	// expectedOperations is the number of latencies for which a run reserves memory, across all workers.
	expectedOperations = 1 << 18
	// answerLimit is the timeout for one request.
	answerLimit = 30 * time.Second
)

// load is an operation that a benchmark repeats: either a request to a server, or a function that runs in this process.
type load struct {
	server  *server
	request []byte             // the raw KMIP message, or HTTP request with its body
	check   func([]byte) error // validates the first response on each connection

	work func() error // used instead of request if server is nil
	// cpu, if set, returns the CPU time to attribute to the load, in place of the server's.
	cpu func() (time.Duration, error)
}

// slice holds the measurements from running a load for one time interval.
type slice struct {
	elapsed   time.Duration
	cpu       time.Duration // CPU time used by the server
	latencies []time.Duration
}

func (s slice) perSecond() float64 { return float64(len(s.latencies)) / s.elapsed.Seconds() }

// request returns a raw HTTP POST request with body encoded as JSON.
func request(tb testing.TB, s *server, path string, body any) []byte {
	encoded, err := json.Marshal(body)
	if err != nil {
		tb.Fatal(err)
	}
	head := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n",
		path, s.address, s.token, len(encoded))
	return append([]byte(head), encoded...)
}

// newLoad returns a load that posts body to path. The load's check function decodes the JSON response and validates it
// with good.
func newLoad[T any](tb testing.TB, s *server, path string, body any, good func(answer T) error) *load {
	return &load{server: s, request: request(tb, s, path, body), check: func(body []byte) error {
		var answer T
		if err := json.Unmarshal(body, &answer); err != nil {
			return err
		}
		return good(answer)
	}}
}

// encryptLoad returns a load that encrypts size bytes. It checks that the ciphertext is long enough to hold the
// plaintext, a nonce and a tag.
func encryptLoad(tb testing.TB, s *server, size int) *load {
	return encryptLoadAt(tb, s, encryptPath, size)
}

func encryptLoadAt(tb testing.TB, s *server, path string, size int) *load {
	return encryptLoadIn(tb, s, path, benchContext, size)
}

func encryptLoadIn(tb testing.TB, s *server, path, contextName string, size int) *load {
	return newLoad(tb, s, path, wire.EncryptRequest{Plaintext: plaintext(size), Context: contextName}, func(r wire.EncryptResponse) error {
		if len(r.Ciphertext) < size+28 {
			return fmt.Errorf("a ciphertext of %d bytes is too short for a plaintext of %d bytes", len(r.Ciphertext), size)
		}
		return nil
	})
}

// decryptLoad encrypts size bytes on the server once, and returns a load that decrypts the result. The load checks that
// the original plaintext is returned.
func decryptLoad(b *testing.B, s *server, size int) *load {
	return decryptLoadIn(b, s, benchContext, size)
}

// sendOnce sends a load's request and returns the response.
func sendOnce[T any](b *testing.B, l *load) (response T) {
	c, err := dial(b.Context(), l.server)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = c.Close() }() // no request is in flight

	body, err := c.do(l.request)
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	if err != nil {
		b.Fatalf("%s: %v", l.server.name, err)
	}
	return response
}

func decryptLoadIn(b *testing.B, s *server, contextName string, size int) *load {
	sealed := sendOnce[wire.EncryptResponse](b, encryptLoadIn(b, s, encryptPath, contextName, size))
	return newLoad(b, s, decryptPath, wire.DecryptRequest{Ciphertext: sealed.Ciphertext, Context: contextName}, func(r wire.DecryptResponse) error {
		if !bytes.Equal(r.Plaintext, plaintext(size)) {
			return errors.New("the decrypted plaintext does not match the original")
		}
		return nil
	})
}

func plaintext(size int) []byte {
	p := make([]byte, size)
	for i := range p {
		p[i] = byte(i)
	}
	return p
}

// run runs the load for the given duration with the given number of workers. Each worker has its own connection and
// sends one request at a time. Any status other than 200 is an error.
func (l *load) run(ctx context.Context, workers int, length time.Duration) (slice, error) {
	work := slices.Repeat([]func() error{l.work}, workers)
	cpu := func() (time.Duration, error) { return 0, nil }
	if l.server != nil {
		cpu = l.server.cpu
		for i := range work {
			c, err := dial(ctx, l.server)
			if err != nil {
				return slice{}, err
			}
			defer func() { _ = c.Close() }() // the measurement is complete
			if err := l.warm(c); err != nil {
				return slice{}, fmt.Errorf("%s: %w", l.server.name, err)
			}
			work[i] = func() error {
				_, err := c.do(l.request)
				return err
			}
		}
	}
	if l.cpu != nil {
		cpu = l.cpu
	}
	latencies, errs := make([][]time.Duration, workers), make([]error, workers)
	for i := range latencies {
		latencies[i] = make([]time.Duration, 0, expectedOperations/workers)
	}
	before, err := cpu()
	if err != nil {
		return slice{}, err
	}
	var wg sync.WaitGroup
	begin := time.Now()
	for i := range work {
		wg.Go(func() { latencies[i], errs[i] = repeat(ctx, work[i], begin.Add(length), latencies[i]) })
	}
	wg.Wait()
	elapsed := time.Since(begin)
	after, err := cpu()
	return slice{elapsed: elapsed, cpu: after - before, latencies: slices.Concat(latencies...)}, errors.Join(append(errs, err)...)
}

// warm sends the warm-up requests on c and validates the first response.
func (l *load) warm(c *conn) error {
	for i := range warmUp {
		body, err := c.do(l.request)
		if err == nil && i == 0 {
			err = l.check(body)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// repeat calls work until end and appends the duration of each call to latencies.
func repeat(ctx context.Context, work func() error, end time.Time, latencies []time.Duration) ([]time.Duration, error) {
	for now := time.Now(); now.Before(end) && ctx.Err() == nil; {
		if err := work(); err != nil {
			return nil, err
		}
		then := time.Now()
		latencies = append(latencies, then.Sub(now))
		now = then
	}
	return latencies, ctx.Err()
}

// conn is a keep-alive connection with a minimal HTTP/1.1 response parser.
type conn struct {
	net.Conn
	r    *bufio.Reader
	body []byte // buffer for the response body, reused across requests

	allowChunks bool
	speaksKMIP  bool
}

func dial(ctx context.Context, s *server) (*conn, error) {
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: answerLimit}, Config: s.tls}
	c, err := dialer.DialContext(ctx, "tcp", s.address)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", s.name, err)
	}
	conn := newConn(c)
	conn.allowChunks, conn.speaksKMIP = s.sendsChunks, s.speaksKMIP
	return conn, nil
}

func newConn(c net.Conn) *conn { return &conn{Conn: c, r: bufio.NewReaderSize(c, 32<<10)} }

// do sends a request and returns the response body, which is valid until the next call. Any status other than 200 is an
// error.
func (c *conn) do(request []byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(answerLimit)); err != nil {
		return nil, err
	}
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	if c.speaksKMIP {
		return c.readKMIP()
	}
	status, length, err := c.head()
	if err != nil {
		return nil, err
	}
	if err := c.readBody(length); err != nil {
		return nil, err
	}
	if status != 200 {
		return nil, fmt.Errorf("status %d: %.300s", status, c.body)
	}
	return c.body, nil
}

// chunked is the length of a response with chunked encoding, which Vault uses for batches.
const chunked = math.MinInt

func (c *conn) readBody(length int) error {
	if length == chunked {
		body := bytes.NewBuffer(c.body[:0])
		if _, err := body.ReadFrom(httputil.NewChunkedReader(c.r)); err != nil {
			return err
		}
		c.body = body.Bytes()
		_, err := c.r.Discard(len("\r\n")) // the empty trailer
		return err
	}
	c.body = slices.Grow(c.body[:0], length)[:length]
	_, err := io.ReadFull(c.r, c.body)
	return err
}

// head reads the status line and headers of a response. The response must have a Content-Length header, unless the
// server is known to send chunks.
func (c *conn) head() (status, length int, err error) {
	line, err := c.r.ReadSlice('\n')
	if err != nil {
		return 0, 0, err
	}
	if len(line) < len("HTTP/1.1 200") || !bytes.HasPrefix(line, []byte("HTTP/1.1 ")) {
		return 0, 0, errors.New("not an HTTP/1.1 status line")
	}
	if status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return 0, 0, errors.New("not an HTTP/1.1 status line")
	}
	length = -1
	for {
		if line, err = c.r.ReadSlice('\n'); err != nil {
			return 0, 0, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}
		const field = "content-length:"
		if len(line) > len(field) && bytes.EqualFold(line[:len(field)], []byte(field)) {
			if length, err = strconv.Atoi(string(bytes.TrimSpace(line[len(field):]))); err != nil {
				return 0, 0, errors.New("bad Content-Length")
			}
		}
	}
	if length < 0 && c.allowChunks {
		return status, chunked, nil
	}
	if length < 0 || length > 64<<20 {
		return 0, 0, fmt.Errorf("status %d: no Content-Length, or more than 64 MiB", status)
	}
	return status, length, nil
}
