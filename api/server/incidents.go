package server

import (
	"time"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/incident"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/incidents"
)

const incidentsPath = "/api/v1/incidents"

func incidentRoutes(l Limits) []route {
	return []route{
		writeRoute(l, "POST", incidentsPath+"/application", rbac.ContainApplication,
			withBody((*Server).containApplication)),
		writeRoute(l, "POST", incidentsPath+"/person", rbac.ContainUser, withBody((*Server).containUser)),
		writeRoute(l, "POST", incidentsPath+"/node", rbac.ContainNode, withBody((*Server).containNode)),
		writeRoute(l, "POST", incidentsPath+"/recovery", rbac.ContainRecovered, withBody((*Server).containRecovered)),
	}
}

func (s *Server) containApplication(x *exchange, in *wire.ApplicationIncident) error {
	options := incidents.ApplicationIncident{Disable: in.Disable, KeepKeys: in.KeepKeys}
	plan, err := s.config.Engine.Incidents.ContainApplication(x.r.Context(), &x.call, in.Application, options, in.Plan)
	return x.respondIncidentPlan(plan, in.Plan != "", err)
}

func (s *Server) containUser(x *exchange, in *wire.PersonIncident) error {
	if in.KeepKeys && (in.RevokeKeys || !in.RevokeApplications) {
		return fault.BadField("keep_keys", "requires revoke_applications, and cannot be combined with revoke_keys")
	}

	plan, err := s.config.Engine.Incidents.ContainUser(x.r.Context(), &x.call, in.User, incidents.UserIncident{
		Offboard: in.Left, Revoke: in.RevokeApplications || in.RevokeKeys, KeepKeys: in.KeepKeys, NewOwner: in.HandOverTo,
		Overlap: time.Duration(in.OverlapSeconds) * time.Second,
	}, in.Plan)
	return x.respondIncidentPlan(plan, in.Plan != "", err)
}

func (s *Server) containNode(x *exchange, in *wire.NodeIncident) error {
	plan, err := s.config.Engine.Membership.ContainNode(x.r.Context(), &x.call, in.Node, in.Force, in.Plan)
	return x.respondIncidentPlan(plan, in.Plan != "", err)
}

func (s *Server) containRecovered(x *exchange, in *wire.RecoveryIncident) error {
	plan, err := s.config.Engine.Incidents.ContainRecovered(x.r.Context(), &x.call, in.Who, in.Plan)
	return x.respondIncidentPlan(plan, in.Plan != "", err)
}

func (x *exchange) respondIncidentPlan(plan *incident.Plan, done bool, err error) error {
	if err != nil {
		return err
	}
	return x.respond(problem.IncidentPlan(plan, done))
}
