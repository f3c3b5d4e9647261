package peers

import (
	"context"
	"errors"
	"fmt"

	"cryptoserve/engine/service/hsmkeys"
)

var errStarting = errors.New("this node is starting")

func (s *Service) handleCheckKey(ctx context.Context, _ string, k hsmkeys.KeyCheck) (hsmkeys.KeyCheckResult, error) {
	e := s.engine.Load()
	if e == nil {
		return hsmkeys.KeyCheckResult{}, errStarting
	}
	return e.HSMKeys.CheckLocalKey(ctx, k), nil
}

func (s *Service) handleHSMKeys(ctx context.Context, _ string, _ None) (hsmkeys.NodeHSMKeys, error) {
	e := s.engine.Load()
	if e == nil {
		return hsmkeys.NodeHSMKeys{}, errStarting
	}
	return e.HSMKeys.LocalHSMKeys(ctx), nil
}

// CheckKey asks another member to verify a key with a test operation.
func (s *Service) CheckKey(ctx context.Context, node string, k hsmkeys.KeyCheck) (hsmkeys.KeyCheckResult, error) {
	return callMember(ctx, s, methodCheckKey, node, k)
}

// HSMKeys asks another member for the resident key objects in its HSM.
func (s *Service) HSMKeys(ctx context.Context, node string) (hsmkeys.NodeHSMKeys, error) {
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
