package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"cryptoserve/engine/fault"
)

// StopRequest asks a node to seal itself or to shut down. The member that sends it has already checked the user's
// permissions.
type StopRequest struct {
	By string `json:"by"` // ID of the user
}

// Seal seals the nodes in ids and returns one error value per node. If ids includes this node, Seal calls the "self"
// function to seal it. That happens last, because a sealed node can no longer authenticate its RPCs to the other nodes.
func (s *Service) Seal(ctx context.Context, ids []string, by string, self func() error) []error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return s.stop(ctx, ids, MethodSeal, StopRequest{By: by}, self)
}

// Shutdown is like Seal, but shuts the nodes down instead of sealing them.
func (s *Service) Shutdown(ctx context.Context, ids []string, by string, self func() error) []error {
	// A client that disconnects must not leave the cluster half stopped.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	return s.stop(ctx, ids, MethodShutdown, StopRequest{By: by}, self)
}

func (s *Service) stop(
	ctx context.Context, ids []string, method Method[StopRequest, None], request StopRequest, self func() error,
) []error {
	errs := make([]error, len(ids))
	var others sync.WaitGroup
	for i, id := range ids {
		if id == s.nodeID {
			continue
		}
		others.Go(func() {
			m, ok := s.members.Find(id)
			if !ok || s.Standalone() {
				errs[i] = errors.New("the node's address is unknown")
				return
			}
			if _, err := method.Call(ctx, s, m, request); err != nil {
				errs[i] = fmt.Errorf("the node is unreachable; stop the service on its host: %w", err)
			}
		})
	}
	others.Wait()
	for _, id := range ids {
		if id == s.nodeID {
			errs[slices.Index(ids, id)] = self()
		}
	}
	return errs
}

// shutdownTimeout bounds the wait for a member to acknowledge a shutdown.
const shutdownTimeout = 5 * time.Second

// UpgradeRequest asks a node to restart into the installed version. By is the requesting user's ID, or empty for a
// local request.
type UpgradeRequest struct {
	By        string `json:"by"`
	Interrupt bool   `json:"interrupt,omitempty"`
}

// UpgradeResponse holds the old and new versions, or the reason why the node did not restart.
type UpgradeResponse struct {
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`
	Refused string `json:"refused,omitempty"`
	Later   bool   `json:"later,omitempty"` // the request can be retried
}

// Upgrade restarts another member into the version that is installed on its host, and returns both versions.
func (s *Service) Upgrade(ctx context.Context, id string, request UpgradeRequest) (from, to string, err error) {
	response, err := s.restart(ctx, MethodUpgrade, id, request, "the node is unreachable; run 'cryptoserve upgrade' on its host")
	return response.From, response.To, err
}

// Restart restarts another member into the version that it runs.
func (s *Service) Restart(ctx context.Context, id string, request UpgradeRequest) error {
	_, err := s.restart(ctx, MethodRestart, id, request, "the node is unreachable; check the service on its host")
	return err
}

const opRestart = "appliance.upgrade"

// restart calls MethodUpgrade or MethodRestart. unreachable is the message for a call that gets no response.
func (s *Service) restart(
	ctx context.Context, method Method[UpgradeRequest, UpgradeResponse], id string, request UpgradeRequest,
	unreachable string,
) (none UpgradeResponse, _ error) {
	m, ok := s.members.Find(id)
	if !ok || s.Standalone() {
		return none, fault.New(fault.Unavailable, opRestart, "the node's address is unknown")
	}
	response, err := method.Call(ctx, s, m, request)
	switch malformed, ok := errors.AsType[decodeError](err); {
	case ok:
		return none, malformed.error
	case err != nil:
		return none, fault.Wrap(fault.Unavailable, opRestart, unreachable, err)
	case response.Later:
		return none, fault.New(fault.Unavailable, opRestart, response.Refused)
	case response.Refused != "":
		return none, fault.New(fault.Conflict, opRestart, response.Refused)
	}
	return response, nil
}
