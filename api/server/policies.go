package server

import (
	"net/http"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/policies"
)

const (
	contextPath  = contextsPath + "/:context"
	policiesPath = "/api/v1/policies"
	policyPath   = policiesPath + "/:policy"
)

func policyRoutes(l Limits) []route {
	return []route{
		getRoute(l, contextPath, rbac.ListContexts, (*Server).getContext),
		writeRoute(l, http.MethodPut, contextPath, rbac.ChangeContext, withReplacement((*Server).updateContext, wireContextRecord)),
		deleteRoute(l, contextPath, rbac.DeleteContext, (*Server).deleteContext),
		writeRoute(l, http.MethodPost, contextPath+"/disable", rbac.DisableContext, setContextDisabled(true)),
		writeRoute(l, http.MethodPost, contextPath+"/enable", rbac.EnableContext, setContextDisabled(false)),
		writeRoute(l, http.MethodPost, "/api/v1/context-explanations", rbac.ExplainContext,
			withBody((*Server).explainContext)),
		listRoute(l, policiesPath, rbac.ListPolicies, (*Server).listPolicies),
		writeRoute(l, http.MethodPost, policiesPath, rbac.CreatePolicy, withBody((*Server).createPolicy)),
		writeRoute(l, http.MethodPost, policiesPath+"/test", rbac.TestPolicy, withBody((*Server).testPolicy)),
		writeRoute(l, http.MethodPost, policiesPath+"/replay", rbac.ReplayPolicy, withBody((*Server).replayPolicy)),
		getRoute(l, policyPath, rbac.ReadPolicy, (*Server).getPolicy),
		writeRoute(l, http.MethodPut, policyPath, rbac.ChangePolicy, withBody((*Server).updatePolicy)),
		deleteRoute(l, policyPath, rbac.DeletePolicy, (*Server).deletePolicy),
		getRoute(l, "/api/v1/policy-defaults", rbac.ListPolicies, (*Server).listDefaultPolicies),
	}
}

func (s *Server) listPolicies(x *exchange) error {
	return respondList(x, "policies", s.config.Engine.Policies.Policies, wirePolicy, "prefix")
}

func (s *Server) listDefaultPolicies(x *exchange) error {
	list, err := s.config.Engine.Policies.DefaultPolicies(x.r.Context(), &x.call)
	if err != nil {
		return err
	}
	resp := wire.PoliciesResponse{Policies: make([]wire.Policy, 0, len(list))}
	for i := range list {
		d := &list[i]
		resp.Policies = append(resp.Policies, wire.Policy{
			Name: d.Name, Description: d.Description, Expression: d.Expression, Message: d.Message,
			Enforcement: d.Enforcement.String(), Contexts: nonNil(d.Contexts), Operations: nonNil(d.Operations),
			Enabled: !d.Disabled,
		})
	}
	return x.respond(resp)
}

func (s *Server) getPolicy(x *exchange) error {
	return respondAs(x, wirePolicy)(s.config.Engine.Policies.Policy(x.r.Context(), &x.call, x.params.ByName("policy")))
}

func (s *Server) createPolicy(x *exchange, in *wire.CreatePolicyRequest) error {
	if in.Revision != 0 {
		return codec.InvalidField("revision", "applies only to an update")
	}

	spec, err := parsePolicySpec(in.Name, &in.PolicySpec)
	if err != nil {
		return err
	}
	info, err := s.config.Engine.Policies.CreatePolicy(x.r.Context(), &x.call, spec)
	if err != nil {
		return err
	}
	x.setCreated(policiesPath + "/" + info.Record.Name)
	return x.respondPolicy(&info)
}

func (s *Server) updatePolicy(x *exchange, in *wire.PolicySpec) error {
	spec, err := parsePolicySpec(x.params.ByName("policy"), in)
	if err != nil {
		return err
	}
	info, err := s.config.Engine.Policies.ChangePolicy(x.r.Context(), &x.call, spec)
	if err != nil {
		return err
	}
	return x.respondPolicy(&info)
}

func (s *Server) deletePolicy(x *exchange) error {
	return x.respondEmpty(s.config.Engine.Policies.DeletePolicy(x.r.Context(), &x.call, x.params.ByName("policy")))
}

func (s *Server) testPolicy(x *exchange, in *wire.PolicyTestRequest) error {
	trial := &policies.PolicyTrial{
		Context: in.Context, Operation: in.Operation, Application: in.Application, Algorithm: in.Algorithm,
		Expression: in.Expression, Bytes: in.Bytes,
	}
	if in.Time != "" {
		var err error
		if trial.Time, err = parseTime("time", in.Time); err != nil {
			return err
		}
	}

	res, err := s.config.Engine.Policies.TestPolicy(x.r.Context(), &x.call, trial)
	if err != nil {
		return err
	}
	resp := wire.PolicyTestResponse{
		Allowed: res.Allowed, Reason: res.Reason, Algorithm: res.Algorithm, Warnings: nonNil(res.Warnings),
		Decisions: make([]wire.PolicyDecision, 0, len(res.Decisions)),
	}
	for _, d := range res.Decisions {
		resp.Decisions = append(resp.Decisions, wire.PolicyDecision{
			Policy: d.Policy, Enforcement: d.Enforcement.String(), Met: d.Met, Error: d.Error, Message: d.Message,
		})
	}
	return x.respond(resp)
}

// parsePolicySpec converts a request to create or update a policy.
func parsePolicySpec(name string, in *wire.PolicySpec) (policies.PolicySpec, error) {
	spec := policies.PolicySpec{
		Name: name, Description: in.Description, Expression: in.Expression, Message: in.Message, Contexts: in.Contexts,
		Operations: in.Operations, Disabled: in.Enabled != nil && !*in.Enabled, Revision: in.Revision,
	}
	var err error
	spec.Enforcement, err = parseEnforcement("enforcement", in.Enforcement)
	return spec, err
}

func (x *exchange) respondPolicy(info *policies.PolicyInfo) error {
	p := wirePolicy(info.Record)
	p.Warnings = info.Warnings
	return x.respond(p)
}

func wirePolicy(p *entity.Policy) wire.Policy {
	return wire.Policy{
		Name: p.Name, Description: p.Description, Expression: p.Expression, Message: p.Message,
		Enforcement: p.Enforcement.String(), Contexts: nonNil(p.Contexts), Operations: nonNil(p.Operations),
		Enabled: p.Status == entity.Enabled, CreatedAt: formatUnixMilli(p.CreatedAt),
		UpdatedAt: formatUnixMilli(p.UpdatedAt), Revision: p.Revision(),
	}
}
