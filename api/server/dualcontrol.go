package server

import (
	"cryptoserve/api/wire"
	"cryptoserve/engine/service/membership"
)

func (s *Server) changeDualControl(x *exchange, in *wire.DualControlChange) error {
	status, err := s.config.Engine.Membership.ChangeDualControl(x.r.Context(), &x.call, in.Action, in.Users, in.Request)
	return respondAs(x, wireDualControl)(status, err)
}

func wireDualControl(d *membership.DualControlStatus) wire.DualControl {
	return wire.DualControl{
		Mode: d.Mode, Summary: d.Summary, Approvers: d.Approvers, CanActAlone: d.ActingAlone,
		EmergencyRoutes: d.EmergencyRoutes, NotCovered: d.NotCovered,
	}
}
