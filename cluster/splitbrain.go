package cluster

import (
	"context"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// HasLease asks member m whether it holds a lease, which shows that m belongs to a cluster with a quorum. Use it to
// detect a split brain after Recover has removed m. The caller supplies the network, because a node's own Network does
// not dial removed members.
func HasLease(ctx context.Context, network Network, m *entity.Member) (bool, error) {
	status, err := StatusOf(ctx, network, m)
	return status.Lease != 0, err
}

// StatusOf asks member m for its status over the given network. It needs no running Node.
func StatusOf(ctx context.Context, network Network, m *entity.Member) (entity.NodeStatus, error) {
	request, err := command.Marshal(struct{}{})
	if err != nil {
		return entity.NodeStatus{}, err
	}
	response, err := network.Call(ctx, m.ID, m.Address, methodStatus, request)
	if err != nil {
		return entity.NodeStatus{}, err
	}
	var r statusResponse
	if err := command.Unmarshal(response, &r); err != nil {
		return entity.NodeStatus{}, err
	}
	return r.Status, nil
}
