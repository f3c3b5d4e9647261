package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// ErrUpgrade ends a node that is to go on with the program that is installed, perhaps an older one.
var ErrUpgrade = errors.New("the node goes on with the program that is installed")

// methodUpgrade is the node call that has a member restart: upgradeOrder as JSON, answered by upgradeAnswer. Older programs do not answer it.
const methodUpgrade = "upgrade"

// upgradeOrder says which user wants it, by their id; empty is somebody on the machine.
type upgradeOrder struct {
	By        string `json:"by"`
	Interrupt bool   `json:"interrupt,omitempty"`
}

// upgradeAnswer has the versions from and to which the node changes, or why it does not.
type upgradeAnswer struct {
	From    string `json:"from,omitempty"`
	To      string `json:"to,omitempty"`
	Refused string `json:"refused,omitempty"`
	Later   bool   `json:"later,omitempty"` // it may do it when it is asked again
}

// upgrades restart this node once. Its zero value is ready.
type upgrades struct {
	installed host.InstalledProgram
	known     atomic.Pointer[string] // its version a moment ago
	mu        sync.Mutex
	leaving   atomic.Bool // others must not restart now
	ended     endOnce
}

// upgradeNode has a node restart into the program that is installed on its machine.
func (n *node) upgradeNode(ctx context.Context, id, by string, interrupt bool) (from, to string, err error) {
	if id == n.identity.NodeID {
		return n.upgradeSelf(ctx, interrupt, func() error { return nil }) // the use case has recorded it
	}
	const op = "appliance.upgrade"
	m, ok := n.members.find(id)
	if !ok || n.network == nil {
		return "", "", fault.New(fault.Unavailable, op, "this node does not know where the other one is")
	}
	request, err := json.Marshal(upgradeOrder{By: by, Interrupt: interrupt})
	if err != nil {
		return "", "", err
	}
	raw, err := n.request(ctx, m, methodUpgrade, request)
	if err != nil {
		return "", "", fault.Wrap(fault.Unavailable, op, "the node does not answer, or has an older program: run 'cryptoserve upgrade' on its machine", err)
	}
	var answer upgradeAnswer
	if err := json.Unmarshal(raw, &answer); err != nil {
		return "", "", err
	}
	switch {
	case answer.Later:
		return "", "", fault.New(fault.Unavailable, op, answer.Refused)
	case answer.Refused != "":
		return "", "", fault.New(fault.Conflict, op, answer.Refused)
	}
	return answer.From, answer.To, nil
}

// handleUpgrade restarts this node because another member says so, which is believed about who wanted it.
func (n *node) handleUpgrade(ctx context.Context, from string, request []byte) ([]byte, error) {
	var order upgradeOrder
	if err := json.Unmarshal(request, &order); err != nil {
		return nil, err
	}
	member, _ := n.members.find(from)
	answer, err := n.noteUpgrade(ctx, order, audit.Record{Subject: order.By, Kind: rights.KindUser.String(), Source: member.Address})
	if err != nil {
		answer = upgradeAnswer{Refused: faultText(err), Later: fault.Of(err).Retryable()}
	}
	return json.Marshal(answer)
}

// noteUpgrade restarts this node and writes an audit record of it; who says whose.
func (n *node) noteUpgrade(ctx context.Context, order upgradeOrder, who audit.Record) (answer upgradeAnswer, err error) {
	answer.From, answer.To, err = n.upgradeSelf(ctx, order.Interrupt, func() error { return n.note(rights.UpgradeNode, who, nil) })
	if err != nil {
		err = errors.Join(err, n.note(rights.UpgradeNode, who, err))
	}
	return answer, err
}

// faultText returns what others may read of an error.
func faultText(err error) string {
	if e, ok := errors.AsType[*fault.Error](err); ok {
		return e.Detail
	}
	return "the node's log says why it does not restart"
}

// upgradeSelf ends this node so that it goes on with the installed program, after the others have shown that they can do without it. record
// comes first.
func (n *node) upgradeSelf(ctx context.Context, interrupt bool, record func() error) (from, to string, err error) {
	const op = "appliance.upgrade"
	u := &n.upgrades
	u.mu.Lock()
	defer u.mu.Unlock()
	to, err = u.installed.Version(ctx, Version)
	switch {
	case err != nil:
		return "", "", fault.Wrap(fault.Conflict, op, "the installed program does not run, so the node goes on with the one that it has: install "+
			"the package again", err)
	case u.leaving.Load(), to == Version: // the answer was lost, or there is nothing to do
		return Version, to, nil
	}
	if err := n.mayTakeOver(ctx, to); err != nil {
		return "", "", err
	}
	counted := n.unfit() == "" && n.cluster.Status().Healthy
	u.leaving.Store(true)
	if !interrupt && counted {
		err = n.engine.MayRestart(ctx)
	}
	if err == nil && n.network != nil && n.cluster.Leads() {
		if err = n.cluster.TransferLeadership(ctx, ""); interrupt {
			err = nil // the others elect one
		}
	}
	if err == nil {
		err = record()
	}
	if err != nil {
		u.leaving.Store(false)
		return "", "", err
	}
	n.log.Info("the node restarts into the program that is installed", "from", Version, "to", to)
	u.ended.end()
	return Version, to, nil
}
