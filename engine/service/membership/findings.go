package membership

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// AcceptFinding accepts the current condition of a finding, so that the nodes stop reporting it as a problem.
func (s *Service) AcceptFinding(ctx context.Context, c *usecase.Call, code string) (entity.AcceptedFinding, error) {
	r := c.Begin(rbac.AcceptFinding)
	accepted := entity.AcceptedFinding{Code: code}
	err := s.base.ChangeAs(ctx, c, &r, rbac.AcceptFinding, func(by *entity.User) (command.Command, error) {
		if code == CodeDualControlOff && by != nil && (!by.Has(entity.Owner) || by.Service) {
			return nil, fault.New(fault.Forbidden, "engine.cluster", "permission denied: only an operator who is "+
				"also an owner, and not a service user, can accept this finding")
		}
		s.notices.expire() // the cluster status may already show a newer notice
		if s.config.AcceptableFinding != nil {
			accepted.Detail = s.config.AcceptableFinding(code)
		}
		if accepted.Detail == "" {
			return nil, fault.New(fault.NotFound, "engine.cluster", "no current finding with this code can be "+
				"accepted; run 'cryptoserve status' for the findings and their next steps")
		}
		r.Resource = code
		return command.SetAcceptedFinding{Finding: accepted}, nil
	})
	return accepted, err
}
