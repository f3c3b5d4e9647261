package peers

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"cryptoserve/cluster/transport"
)

// Method is a peer RPC. Its name and its encodings are part of the cluster protocol.
type Method[Request, Response any] struct {
	name     string
	request  codec[Request]
	response codec[Response]
	query    bool // see newQuery
}

// None is the request or response of a method that has none.
type None struct{}

// handler serves one RPC method, taking and returning encoded messages. The "from" argument is the ID of the
// authenticated caller.
type handler func(ctx context.Context, from string, request []byte) ([]byte, error)

func newMethod[Request, Response any](
	name string, request codec[Request], response codec[Response],
) Method[Request, Response] {
	return Method[Request, Response]{name: name, request: request, response: response}
}

// newQuery declares a read-only method for which a user may be waiting. All queries share one short wait for a member
// that does not respond; see [transport.Transport.Query].
func newQuery[Request, Response any](
	name string, request codec[Request], response codec[Response],
) Method[Request, Response] {
	return Method[Request, Response]{name: name, request: request, response: response, query: true}
}

// Handle registers the handler of the method. The handler's "from" argument is the ID of the calling member. All
// handlers must be registered before the result of [Service.Network] is used.
func (m Method[Request, Response]) Handle(
	s *Service, handle func(ctx context.Context, from string, request Request) (Response, error),
) {
	s.handlers[m.name] = func(ctx context.Context, from string, raw []byte) ([]byte, error) {
		request, err := m.request.decode(raw)
		if err != nil {
			return nil, err
		}
		response, err := handle(ctx, from, request)
		if err != nil {
			return nil, err
		}
		return m.response.encode(response)
	}
}

// Call calls the method on another member. The service's cluster port must be open.
//
// A call to a standby that is known to be unreachable fails immediately, so that the standby delays no operation. A
// seal or a shutdown is always attempted.
func (m Method[Request, Response]) Call(ctx context.Context, s *Service, to Member, request Request) (Response, error) {
	stops := m.name == MethodSeal.name || m.name == MethodShutdown.name
	if c := s.cluster(); c != nil && !stops && c.StandbyUnreachable(to.ID) {
		return *new(Response), fmt.Errorf("standby %s: %w", to.ID, transport.ErrUnreachable)
	}
	return m.callOver(ctx, s.port, to, request)
}

func (m Method[Request, Response]) callOver(
	ctx context.Context, port *transport.Transport, to Member, request Request,
) (response Response, err error) {
	raw, err := m.request.encode(request)
	if err != nil {
		return response, err
	}
	call := port.Call
	if m.query {
		call = port.Query
	}
	if raw, err = call(ctx, transport.Peer{ID: to.ID, Address: to.Address}, m.name, raw); err != nil {
		return response, err
	}
	if response, err = m.response.decode(raw); err != nil {
		return response, decodeError{err}
	}
	return response, nil
}

// decodeError means that a member responded, but the response is malformed.
type decodeError struct{ error }

// queryTimeout is the timeout for peer RPCs that need no slow work on the remote node.
const queryTimeout = 2 * time.Second

// query calls a method that takes no request body, with a timeout of queryTimeout.
func query[Response any](ctx context.Context, s *Service, m Method[None, Response], to Member) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return m.Call(ctx, s, to, None{})
}

// fanOut calls the function ask for all members concurrently and returns the results in the order of members.
func fanOut[Result any](members []Member, ask func(Member) Result) []Result {
	results := make([]Result, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { results[i] = ask(m) })
	}
	calls.Wait()
	return results
}

// codec converts between a message and its bytes.
type codec[T any] struct {
	encode func(T) ([]byte, error)
	decode func([]byte) (T, error)
}

var (
	// empty is the codec for a request or response without content. It ignores any bytes that it receives, so that a
	// later version can add content.
	empty = codec[None]{
		encode: func(None) ([]byte, error) { return nil, nil },
		decode: func([]byte) (None, error) { return None{}, nil },
	}
	asBytes = verbatim[[]byte]()
	asText  = verbatim[string]()
)

func verbatim[T string | []byte]() codec[T] {
	return codec[T]{
		encode: func(message T) ([]byte, error) { return []byte(message), nil },
		decode: func(raw []byte) (T, error) { return T(raw), nil },
	}
}

func asJSON[T any]() codec[T] {
	return codec[T]{
		encode: func(message T) ([]byte, error) { return json.Marshal(message) },
		decode: func(raw []byte) (message T, err error) {
			err = json.Unmarshal(raw, &message)
			return message, err
		},
	}
}

// asUnescapedJSON returns a JSON codec that does not escape HTML characters. Use it for responses that can come close
// to the size limit, because escaping turns one byte into as many as six.
func asUnescapedJSON[T any]() codec[T] {
	c := asJSON[T]()
	c.encode = func(message T) ([]byte, error) {
		var raw bytes.Buffer
		encoder := json.NewEncoder(&raw)
		encoder.SetEscapeHTML(false)
		err := encoder.Encode(message)
		return raw.Bytes(), err
	}
	return c
}
