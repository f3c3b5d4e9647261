package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// rpcTimeout bounds a peer RPC that should return immediately.
const rpcTimeout = time.Second

// Peer RPC method names. They are part of the wire protocol.
const (
	methodPropose     = "propose"
	methodBarrier     = "place"
	methodReadIndex   = "read-index"
	methodTerm        = "term"
	methodRefresh     = "refresh"
	methodRelease     = "release"
	methodApplied     = "applied"
	methodStatus      = "status"
	methodDigest      = "digest"
	methodTransfer    = "transfer"
	methodCompareLogs = "recall"
	methodNodes       = "nodes"
	methodGuard       = "guard"
	methodResume      = "resume"
	methodFork        = "fork"
)

// resultCode is the result of a request to the leader.
type resultCode uint8

const (
	resultUnknown       resultCode = 0
	resultOK            resultCode = 1
	resultNotLeader     resultCode = 2 // nothing was done
	resultIndeterminate resultCode = 3 // the request was started and its result is unknown
	resultRejected      resultCode = 4 // nothing was done, and a retry would fail too
)

// proposeRequest asks the leader to commit an encrypted entry.
type proposeRequest struct {
	Data []byte `cbor:"1,keyasint"`
}

// leaderResponse is the leader's response to a forwarded request.
type leaderResponse struct {
	Code    resultCode           `cbor:"1,keyasint"`
	Index   uint64               `cbor:"2,keyasint,omitempty"` // log index of the entry
	Outcome *state.StoredOutcome `cbor:"3,keyasint,omitempty"`
	Detail  string               `cbor:"4,keyasint,omitempty"`
}

// barrierRequest asks the leader to append an entry after everything committed so far.
type barrierRequest struct {
	Mark bool `cbor:"1,keyasint,omitempty"` // make every node retain its state for a digest comparison
}

// termRequest asks a voter to confirm that no later term has begun.
type termRequest struct {
	Term uint64 `cbor:"1,keyasint"`
}

type readIndexResponse struct {
	Index uint64 `cbor:"1,keyasint"`
}

type refreshRequest struct {
	Nonce [16]byte `cbor:"1,keyasint"`
}

// indexRequest names a log index. A methodApplied call returns once the peer has applied that index. A methodDigest
// call returns the peer's state digest at that index. A methodRelease call gives up the caller's leases up to it. A
// methodReadIndex call states the caller's applied index.
type indexRequest struct {
	Index uint64 `cbor:"1,keyasint"`
}

type digestResponse struct {
	Digest [32]byte `cbor:"1,keyasint"`
	// DivergedAt is set instead of Digest by a node that has stopped with ErrDiverged.
	DivergedAt uint64 `cbor:"2,keyasint,omitempty"`
}

type transferRequest struct {
	To string `cbor:"1,keyasint,omitempty"`
}

type nodesResponse struct {
	Nodes []entity.NodeStatus `cbor:"1,keyasint"`
}

type statusResponse struct {
	Status entity.NodeStatus `cbor:"1,keyasint"`
	Now    int64             `cbor:"2,keyasint"` // wall clock in Unix milliseconds
}

// call sends a peer RPC. The response argument may be nil.
func (n *Node) call(ctx context.Context, to, method string, request, response any) error {
	if n.net == nil {
		return fmt.Errorf("cannot call node %s: this node has no cluster port", to)
	}
	address, ok := n.Address(to)
	if !ok {
		return fmt.Errorf("cannot call node %s: not an active member", to)
	}
	sent, err := command.Marshal(request)
	if err != nil {
		return err
	}
	got, err := n.net.Call(ctx, to, address, method, sent)
	if err != nil {
		return fmt.Errorf("RPC to node %s failed: %w", to, err)
	}
	if response == nil {
		return nil
	}
	return command.Unmarshal(got, response)
}

// serve handles a peer RPC. The "from" argument is the ID of the authenticated caller.
func (n *Node) serve(ctx context.Context, from, method string, request []byte) ([]byte, error) {
	if _, ok := n.Member(from); !ok {
		return nil, fmt.Errorf("node %s is not an active member", from)
	}
	var response any
	var err error
	switch method {
	case methodPropose:
		response, err = decodeAndHandle(request, func(c proposeRequest) (leaderResponse, error) { return n.servePropose(ctx, from, c), nil })
	case methodBarrier:
		response, err = decodeAndHandle(request, func(c barrierRequest) (leaderResponse, error) { return n.serveBarrier(ctx, c), nil })
	case methodReadIndex:
		response, err = decodeAndHandle(request, func(c indexRequest) (readIndexResponse, error) {
			index, err := n.serveReadIndex(ctx, c.Index)
			return readIndexResponse{index}, err
		})
	case methodTerm:
		response, err = decodeAndHandle(request, func(c termRequest) (struct{}, error) { return struct{}{}, n.serveTerm(c) })
	case methodRefresh:
		response, err = decodeAndHandle(request, func(c refreshRequest) (struct{}, error) { return struct{}{}, n.serveRefresh(from, c) })
	case methodRelease:
		response, err = decodeAndHandle(request, func(c indexRequest) (struct{}, error) { return struct{}{}, n.serveRelease(ctx, from, c) })
	case methodApplied:
		response, err = decodeAndHandle(request, func(c indexRequest) (struct{}, error) { return struct{}{}, n.serveApplied(ctx, c) })
	case methodStatus:
		response, err = decodeAndHandle(request, func(struct{}) (statusResponse, error) {
			return statusResponse{n.nodeStatus(), time.Now().UnixMilli()}, nil
		})
	case methodDigest:
		response, err = decodeAndHandle(request, func(c indexRequest) (digestResponse, error) { return n.serveDigest(ctx, c) })
	case methodTransfer:
		response, err = decodeAndHandle(request, func(c transferRequest) (leaderResponse, error) { return n.serveTransfer(ctx, c), nil })
	case methodNodes:
		response, err = decodeAndHandle(request, func(struct{}) (nodesResponse, error) { return nodesResponse{n.collectNodeStatus(ctx)}, nil })
	case methodCompareLogs:
		response, err = decodeAndHandle(request, func(c compareLogsRequest) (compareLogsResponse, error) { return n.serveCompareLogs(ctx, from, c) })
	case methodGuard:
		response, err = decodeAndHandle(request, func(struct{}) (guardResponse, error) { return n.guardState(), nil })
	case methodResume:
		response, err = decodeAndHandle(request, func(c resumeRequest) (struct{}, error) {
			return struct{}{}, n.serveResume(from, c)
		})
	case methodFork:
		response, err = decodeAndHandle(request, n.serveFork)
	default:
		return nil, fmt.Errorf("the method %q is not known; the node may need an upgrade", method)
	}
	if err != nil {
		return nil, err
	}
	return command.Marshal(response)
}

func decodeAndHandle[Q, A any](request []byte, result func(Q) (A, error)) (any, error) {
	var q Q
	if err := command.Unmarshal(request, &q); err != nil {
		return nil, err
	}
	return result(q)
}

// isUnreachable reports whether a failed RPC is known not to have reached the peer.
func isUnreachable(err error) bool { return errors.Is(err, transport.ErrUnreachable) }
