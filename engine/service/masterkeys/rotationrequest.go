package masterkeys

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/engine/access/impact"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

// RotationRequestKind starts the ID of a RotationRequest.
const RotationRequestKind = "rotation"

// RotationRequest is a request to rotate a master key together with its keys, which needs a second operator under dual
// control. It is stored as the ID of an entity.Consent, so a consent applies only to exactly these options.
type RotationRequest struct {
	Tenant     string // an ID, or empty for the cluster
	Generation uint32 // 0 for the next free number
	Force      bool
}

// ID returns the request's ID in the approval queue.
func (r RotationRequest) ID() string {
	mode := "guarded"
	if r.Force {
		mode = "forced"
	}

	id := fmt.Sprintf("%s_%d_%s_%s", RotationRequestKind, r.Generation, mode, r.Tenant)
	return strings.TrimSuffix(id, "_")
}

// ParseRotationRequest is the inverse of RotationRequest.ID. It returns false for the ID of another kind of request.
func ParseRotationRequest(id string) (RotationRequest, bool) {
	parts := strings.SplitN(id, "_", 4)
	if len(parts) < 3 {
		return RotationRequest{}, false
	}

	generation, err := strconv.ParseUint(parts[1], 10, 32)
	r := RotationRequest{Generation: uint32(generation), Force: parts[2] == "forced"}
	if len(parts) == 4 {
		r.Tenant = parts[3]
	}
	return r, err == nil && r.ID() == id
}

// Outdated reports whether approving the request would no longer do what was requested.
func (r RotationRequest) Outdated(view usecase.View) bool {
	if r.Tenant != "" && view.Tenant(r.Tenant).Record() == nil {
		return true
	}

	pending := pendingRotation(view)
	if pending != nil && pending.RotateKeys && pending.Tenant == r.Tenant && !r.Force && !restartable(view, pending) {
		return true // it would confirm the off-site copy instead
	}

	used := func(m *entity.MasterKey) bool { return m.Generation >= r.Generation && !m.Pending() }
	return r.Generation != 0 && slices.ContainsFunc(view.MasterKeys(), used)
}

// requireSecondOperator uses up another operator's consent to the request. If dual control needs one and there is none, it
// stores the caller's consent and returns an error that says so.
func (s *Service) requireSecondOperator(
	ctx context.Context, c *usecase.Call, r *audit.Record, by *entity.User, request RotationRequest,
) error {
	const what = "rotating the keys with a master key"
	control := nodes.DualControl(s.store.View(), s.now().UnixMilli())
	consent := command.SetConsent{Request: request.ID(), By: by.ID, At: control.At}
	if err := s.base.CheckConsents(control, consent.Request); err != nil {
		return err
	}

	open := slices.DeleteFunc(slices.Clone(control.Cluster.Consents), func(other entity.Consent) bool {
		return other.Request != consent.Request || !other.Open(control.At)
	})
	own := slices.IndexFunc(open, func(other entity.Consent) bool { return other.By == by.ID })

	switch satisfied := control.SatisfiedFor(consent.Request, nil, by); {
	case satisfied && len(open) == 0:
		return nil
	case satisfied:
		consent.Use = true
		return s.commitAs(ctx, c, by, consent)
	case own >= 0:
		return nodes.RepeatedRequestError(control, by, what, open[own].Expiry())
	}

	if err := s.commitAs(ctx, c, by, consent); err != nil {
		return err
	}
	r.Cause = "asked"
	return nodes.SecondApproverError(control, by, what, by.Name+" has requested it, and another operator must run the "+
		"same command within 24 hours.")
}

func (s *Service) commitAs(ctx context.Context, c *usecase.Call, by *entity.User, cmd command.Command) error {
	guarded, err := s.base.GuardCommand(c.Subject, by, cmd)
	if err != nil {
		return err
	}
	return s.base.Commit(ctx, c, guarded)
}

// PreviewRotation describes what a rotation request would do now.
func (s *Service) PreviewRotation() impact.Rotation {
	view := s.store.View()
	m := pendingRotation(view)
	if m == nil || !m.Generated() || restartable(view, m) {
		return impact.Rotation{}
	}

	return impact.Rotation{Pending: m, Description: describeGeneration(m), Confirms: view.Custodians() == nil}
}
