package auditing

import (
	"context"
	"errors"
	"time"

	"cryptoserve/appliance/internal/peers"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// File implements auditquery.SignedLogs.
func (s *Signer) File(ctx context.Context, id, path string) ([]byte, error) {
	return s.fetch(ctx, id, peers.MethodTile, path, func() ([]byte, error) { return s.localTile(path) })
}

// proveRetry is how often Prove retries while no signed checkpoint covers the audit record yet.
const proveRetry = 200 * time.Millisecond

// Prove implements auditquery.SignedLogs. If no checkpoint covers the record yet, Prove polls instead of blocking in
// the peer RPC. Concurrent peer RPCs are limited, so blocking could starve the cluster's other RPCs.
func (s *Signer) Prove(ctx context.Context, of audit.Receipt) ([]byte, error) {
	for {
		proof, err := s.fetch(ctx, of.Node, peers.MethodProve, of.String(),
			func() ([]byte, error) { return s.localProof(ctx, of.String()) })
		if !errors.Is(err, errNotYet) {
			return proof, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(proveRetry):
		}
	}
}

// fetch sends a request to the node with the given ID. If the ID is this node's, it calls the "local" callback instead.
func (s *Signer) fetch(
	ctx context.Context, id string, method peers.Method[string, []byte], request string, local func() ([]byte, error),
) ([]byte, error) {
	member, known := s.peers.Node(id)
	switch {
	case !known:
		return nil, errNotFound
	case id == s.nodeID:
		return local()
	}
	response, err := method.Call(ctx, s.peers, member, request)
	if remote, ok := errors.AsType[*transport.RemoteError](err); ok && remote.Code == codeNotFound {
		return nil, errNotFound
	} else if ok && remote.Code == codeNotYet {
		return nil, errNotYet
	}
	if err != nil {
		s.fetchErrors.Do(func() {
			s.log.Warn("failed to read signed audit log of peer", "node", id, "error", err)
		})
		return nil, errLogUnavailable
	}
	return response, nil
}

// localProof returns the inclusion proof for a record in this node's log.
func (s *Signer) localProof(ctx context.Context, receipt string) ([]byte, error) {
	of, err := audit.ParseReceipt(receipt)
	opened := s.notary.Load()
	if err != nil || opened == nil {
		return nil, errors.Join(err, errNotSigned)
	}
	return opened.Prove(ctx, of)
}

func (s *Signer) localTile(path string) ([]byte, error) {
	opened := s.notary.Load()
	if opened == nil {
		return nil, errNotSigned
	}
	return opened.File(path)
}

// handleProve serves a peer's proof request without waiting for the next checkpoint.
func (s *Signer) handleProve(ctx context.Context, _, receipt string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	return toRemoteError(s.localProof(ctx, receipt))
}

// Peer RPC error codes for a record or file that does not exist or is not signed yet.
const (
	codeNotFound = "not-found"
	codeNotYet   = "not-yet"
)

// toRemoteError maps errors from the signed log to peer RPC error codes.
func toRemoteError(response []byte, err error) ([]byte, error) {
	switch fault.Of(err) {
	case fault.NotFound:
		return nil, &transport.RemoteError{Code: codeNotFound}
	case fault.Unavailable:
		return nil, &transport.RemoteError{Code: codeNotYet}
	default:
		return response, err
	}
}

var (
	errNotFound = fault.New(fault.NotFound, "audit.notary",
		"audit record or file not found, or its node has been removed")
	errNotYet = fault.New(fault.Unavailable, "audit.notary",
		"the node has not signed this record yet; retry in a few seconds")
	errLogUnavailable = fault.New(fault.Unavailable, "audit.notary",
		"the node that holds this audit log is unreachable or has not started signing it")
)
