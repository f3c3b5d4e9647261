package cluster

import (
	"context"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// HasLease asks member m whether it holds a lease, which shows that m belongs to a cluster with a quorum. Use it to
// detect a split brain after Recover has removed m. The caller supplies the network, because a node's own Network does
// not dial removed members.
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
