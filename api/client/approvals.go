package client

import (
	"context"

	"cryptoserve/api/wire"
)

// Changed is the outcome of an act that may need approval: Approval is set when it waits for others, and then nothing has
// changed yet.
type Changed[T any] struct {
	Result   T
	Approval *wire.Approval
}

// Decide approves or rejects an act that another user wants.
func (c *Client) Decide(ctx context.Context, id string, approve bool, reason string) (wire.Approval, error) {
	act := "reject"
	if approve {
		act = "approve"
	}
	return call[wire.Approval](ctx, c, post(apiPath("approvals", id, act), wire.DecisionRequest{Reason: reason}))
}

// callApprovable makes a call whose response is either its result or, with status 202, the approval that it waits for.
func callApprovable[T any](ctx context.Context, c *Client, op operation) (Changed[T], error) {
	var waiting wire.Approval
	op.approval = &waiting
	result, err := call[T](ctx, c, op)
	if err != nil || waiting.ID == "" {
		return Changed[T]{Result: result}, err
	}
	return Changed[T]{Approval: &waiting}, nil
}

// PlanAct tells what an act that takes something away would do, and does nothing.
func (c *Client) PlanAct(ctx context.Context, req wire.ActRequest) (wire.ActPlan, error) {
	op := post(apiPath("plan"), req)
	op.repeatable = true
	return call[wire.ActPlan](WithPlan(ctx, ""), c, op)
}

type planKey struct{}

// WithPlan returns a context under which an act is carried out only as in the plan with this digest. If the facts have changed since, the
// act is refused, and the Error has the new plan.
func WithPlan(ctx context.Context, digest string) context.Context {
	return context.WithValue(ctx, planKey{}, digest)
}
