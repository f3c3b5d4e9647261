package peers

import (
	"context"
	"errors"
	"fmt"

	"cryptoserve/engine"
)

var errStarting = errors.New("this node is starting")

func (s *Service) handleCheckKey(ctx context.Context, _ string, k engine.KeyCheck) (engine.KeyCheckResult, error) {
	e := s.engine.Load()
	if e == nil {
		return engine.KeyCheckResult{}, errStarting
	}
	return e.CheckLocalKey(ctx, k), nil
}

func (s *Service) handleHSMKeys(ctx context.Context, _ string, _ None) (engine.NodeHSMKeys, error) {
	e := s.engine.Load()
	if e == nil {
		return engine.NodeHSMKeys{}, errStarting
	}
	return e.LocalHSMKeys(ctx), nil
}

// CheckKey asks another member to verify a key with a test operation.
func (s *Service) CheckKey(ctx context.Context, node string, k engine.KeyCheck) (engine.KeyCheckResult, error) {
	return callMember(ctx, s, methodCheckKey, node, k)
}

// HSMKeys asks another member for the resident key objects in its HSM.
func (s *Service) HSMKeys(ctx context.Context, node string) (engine.NodeHSMKeys, error) {
	return callMember(ctx, s, methodHSMKeys, node, None{})
}

// callMember calls a method on the member with the given ID.
func callMember[Request, Response any](
	ctx context.Context, s *Service, m Method[Request, Response], node string, request Request,
) (response Response, err error) {
	member, ok := s.Node(node)
	if !ok || s.Standalone() {
		return response, fmt.Errorf("the address of node %s is unknown", node)
	}
	return m.Call(ctx, s, member, request)
}
