package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm"
)

// ErrSealed ends a node that was sealed. The program is to replace itself by a new process, so that no memory has a key any more; that
// waits to be unsealed.
var ErrSealed = errors.New("the node is sealed")

const (
	// methodSeal is the node call that seals a member: sealOrder as JSON. Older programs do not answer it.
	methodSeal = "seal"
	// sealDrain is how long a node that is sealed answers the requests that run.
	sealDrain = 2 * time.Second
)

// sealOrder says which user has a node sealed, by their id.
type sealOrder struct {
	By string `json:"by"`
	At string `json:"at,omitempty"`
}

// endOnce ends this node once, because it is sealed or restarts. Its zero value is ready.
type endOnce struct {
	made, sealed sync.Once
	channel      chan struct{}
}

// done returns the channel that is closed when the node ends.
func (s *endOnce) done() chan struct{} {
	s.made.Do(func() { s.channel = make(chan struct{}) })
	return s.channel
}

// end closes that channel.
func (s *endOnce) end() { s.sealed.Do(func() { close(s.done()) }) }

// sealNodes seals nodes at once, this one last: others must still trust its certificate. It returns an error for each that is not sealed.
func (n *node) sealNodes(ctx context.Context, ids []string, by string) []error {
	order := sealOrder{By: by}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return n.orderNodes(ctx, ids, methodSeal, order, func() error { return n.sealSelf(order) })
}

// orderNodes sends an order to the other nodes in ids concurrently, then calls self if this node is in ids. It returns
// the error of each node.
func (n *node) orderNodes(ctx context.Context, ids []string, method string, order any, self func() error) []error {
	request, err := json.Marshal(order)
	if err != nil {
		panic(err) // orders consist of strings
	}
	errs := make([]error, len(ids))
	var others sync.WaitGroup
	for i, id := range ids {
		if id == n.identity.NodeID {
			continue
		}
		others.Go(func() {
			m, ok := n.members.find(id)
			if !ok || n.network == nil {
				errs[i] = errors.New("this node does not know where it is")
				return
			}
			if _, err := n.request(ctx, m, method, request); err != nil {
				errs[i] = fmt.Errorf("it does not answer, or has an older program: stop it on its machine: %w", err)
			}
		})
	}
	others.Wait()
	for _, id := range ids {
		if id == n.identity.NodeID {
			errs[slices.Index(ids, id)] = self()
		}
	}
	return errs
}

// handleSeal seals this node because another member says so, which is believed about who wanted it.
func (n *node) handleSeal(from string, request []byte) ([]byte, error) {
	var order sealOrder
	if err := json.Unmarshal(request, &order); err != nil {
		return nil, err
	}
	member, _ := n.members.find(from)
	who := audit.Record{Subject: order.By, Kind: rights.KindUser.String(), Source: member.Address}
	if err := n.note(rights.SealNode, who, nil); err != nil {
		return nil, err
	}
	n.ordered.Store(true)
	return nil, n.sealSelf(order)
}

// orderReplyTime is how long a node that was told to seal or shut down keeps its cluster port open.
const orderReplyTime = 500 * time.Millisecond

// awaitOrderReply runs before the cluster port closes. An idle node stops within milliseconds, and without the reply
// the member that gave the order would report a failure.
func (n *node) awaitOrderReply() error {
	if n.ordered.Swap(false) {
		time.Sleep(orderReplyTime)
	}
	return nil
}

// sealSelf writes down that this node is sealed, and ends it. It ends also when that could not be written, and the error says what follows.
func (n *node) sealSelf(order sealOrder) error {
	err := n.cfg.Dir().WriteSeal(datadir.Seal{By: order.By, At: time.Now().UTC().Format(time.RFC3339)})
	if err != nil {
		n.log.Error("that the node is sealed could not be written down", "error", err)
		err = fmt.Errorf("it has dropped its keys, but could not write down that it is sealed, and opens again if it has its PIN: stop it on its machine: %w", err)
	}
	n.seal.end()
	return err
}

// sealed says why the node waits for somebody to unseal it, nil when it opens by itself.
func (n *node) sealed() (*wire.Reason, error) {
	reason := &wire.Reason{Code: wire.StateSealed, NextStep: "Run 'cryptoserve unseal' on its machine."}
	switch record, sealed, err := n.cfg.Dir().ReadSeal(); {
	case err != nil:
		return nil, err
	case !sealed && n.cfg.HSM.PINPath() != "":
		return nil, nil //nolint:nilnil // it is not sealed
	case !sealed:
		reason.Detail = "The node waits for the PIN of its token."
	case record.At == "":
		reason.Detail = "The node was sealed."
	default:
		reason.Detail = "The node was sealed at " + record.At + "."
	}
	return reason, nil
}

// openUnsealed opens a node that exists, after somebody has unsealed it if it is sealed. It returns false when ctx has ended before.
func (n *node) openUnsealed(ctx context.Context, out io.Writer) (bool, error) {
	reason, err := n.sealed()
	if err != nil {
		return false, err
	}
	if err := n.openAudit(); err != nil {
		return false, err
	}
	if err := n.startSinks(); err != nil {
		return false, err
	}
	if reason == nil {
		defer n.systemd().ExtendStartup()()
		opening, cancel := context.WithTimeout(ctx, openTimeout)
		defer cancel()
		if err := n.openKeys(opening); err != nil {
			return false, err
		}
		return true, n.openRest(opening)
	}
	n.log.Warn("the node is sealed", "reason", reason.Detail, "next_step", reason.NextStep)
	s := &unsealing{node: n, opened: make(chan struct{})}
	err = n.serveClosed(ctx, out, closedState{
		state: wire.State{
			State: wire.StateSealed, Reasons: []wire.Reason{*reason}, Version: Version, Node: n.identity.NodeID, Cluster: n.identity.ClusterID,
		},
		unseal: s.unseal, done: s.opened, next: "cryptoserve unseal",
	})
	if err != nil || ctx.Err() != nil {
		return false, err
	}
	defer n.systemd().ExtendStartup()()
	opening, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	return true, n.openRest(opening)
}

// unsealing is a sealed node that somebody may unseal.
type unsealing struct {
	node *node

	mu     sync.Mutex
	opened chan struct{} // closed when the token is open
	open   bool
}

// unseal opens the token with a PIN, or with the one that the node has. Each refused PIN uses up one of the tries of the token.
func (u *unsealing) unseal(ctx context.Context, in *wire.UnsealRequest) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.open {
		return nil // the answer was lost
	}
	n := u.node
	if in.PIN != "" {
		n.pin = secret.New([]byte(in.PIN))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), openTimeout)
	defer cancel()
	before := len(n.closers)
	err := n.openKeys(ctx)
	n.pin.Destroy()
	n.pin = secret.Bytes{}
	if err != nil {
		err = errors.Join(err, n.closeFrom(before))
		if errors.Is(err, hsm.ErrPIN) {
			err = fault.Wrap(fault.Forbidden, "unseal", "the token refused the PIN. It allows few wrong ones in a row, and then locks", err)
		}
		return errors.Join(told(err, n.cfg.DataDir), n.note(rights.UnsealNode, onMachine(), err))
	}
	if err := n.note(rights.UnsealNode, onMachine(), nil); err != nil {
		return errors.Join(told(err, n.cfg.DataDir), n.closeFrom(before))
	}
	if err := n.cfg.Dir().RemoveSeal(); err != nil {
		return errors.Join(told(err, n.cfg.DataDir), n.closeFrom(before))
	}
	u.open = true
	close(u.opened)
	return nil
}

// onMachine is the start of a record of what somebody does on this machine.
func onMachine() audit.Record {
	return audit.Record{Kind: rights.KindAppliance.String(), Source: "local"}
}

// note writes an audit record of an act on this node; record says whose.
func (n *node) note(action rights.Action, record audit.Record, outcome error) error {
	record.Action, record.Resource, record.Result, record.Administrative = string(action), n.identity.NodeID, audit.Success, true
	if outcome != nil {
		record.Result, record.Code = audit.Denied, fault.Of(outcome).Code()
	}
	if _, err := n.audit.Append(&record); err != nil {
		return fmt.Errorf("the audit record cannot be written, so the operation is refused: %w", err)
	}
	return nil
}
