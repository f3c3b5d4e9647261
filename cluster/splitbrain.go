package cluster

import (
	"context"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// HasLease reports whether a node holds a lease, which only a cluster with a quorum grants. It is for nodes that
// Recover removed, which this node's own Network no longer dials.
func HasLease(ctx context.Context, network Network, m *directory.Member) (bool, error) {
	request, err := command.Marshal(struct{}{})
	if err != nil {
		return false, err
	}
	response, err := network.Call(ctx, m.ID, m.Address, methodStatus, request)
	if err != nil {
		return false, err
	}
	var r statusResponse
	if err := command.Unmarshal(response, &r); err != nil {
		return false, err
	}
	return r.Status.Lease != 0, nil
}
