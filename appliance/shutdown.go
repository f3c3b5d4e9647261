package appliance

import (
	"context"
	"encoding/json"
	"time"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/audit"
)

const (
	// methodShutdown is the peer RPC that stops a member as part of a cluster shutdown: shutdownOrder as JSON.
	methodShutdown = "shutdown"
	// shutdownOrderTimeout bounds the wait for a member to acknowledge it.
	shutdownOrderTimeout = 5 * time.Second
)

// shutdownOrder carries the ID of the user who requested the shutdown.
type shutdownOrder struct {
	By string `json:"by"`
}

// shutdownNodes stops the given nodes, this one last, and returns an error for each that did not acknowledge.
func (n *node) shutdownNodes(ctx context.Context, ids []string, by string) []error {
	// A client that disconnects must not leave the cluster half stopped.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownOrderTimeout)
	defer cancel()
	return n.orderNodes(ctx, ids, methodShutdown, shutdownOrder{By: by}, func() error {
		n.shutdown.end()
		return nil
	})
}

// handleShutdown stops this node at the request of another member, which has authorized the user.
func (n *node) handleShutdown(from string, request []byte) error {
	var order shutdownOrder
	if err := json.Unmarshal(request, &order); err != nil {
		return err
	}
	member, _ := n.members.find(from)
	who := audit.Record{Subject: order.By, Kind: rights.KindUser.String(), Source: member.Address}
	if err := n.note(rights.ShutdownCluster, who, nil); err != nil {
		return err
	}
	n.ordered.Store(true)
	n.shutdown.end()
	return nil
}
