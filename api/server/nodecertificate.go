package server

import (
	"net/http"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/service/membership"
	"cryptoserve/engine/service/nodes"
)

func nodeCertificateRoutes(l Limits) []route {
	const path = clusterPath + "/members/:member/certificate"
	post := func(name string, action rbac.Action, handle handler) route {
		return writeRoute(l, http.MethodPost, path+name, action, handle)
	}
	return []route{
		getRoute(l, path, rbac.ReadCluster, (*Server).certificateProcedure),
		post("/request", rbac.RequestNodeCertificate, withoutBody((*Server).requestNodeCertificate)),
		post("/check", rbac.CheckNodeCertificate, withBody((*Server).checkNodeCertificate)),
		post("/install", rbac.InstallNodeCertificate, withBody((*Server).installNodeCertificate)),
		post("/undo", rbac.UndoNodeCertificate, withBody((*Server).undoNodeCertificate)),
	}
}

func (s *Server) certificateProcedure(x *exchange) error {
	id := x.params.ByName("member")
	p, err := s.config.Engine.Membership.CertificateProcedure(x.r.Context(), &x.call, id)
	if err != nil {
		return err
	}
	return x.respond(wire.CertificateProcedure{
		Node: id, Step: p.Step, NextStep: p.NextStep, Request: p.Request,
		Installed: wireChain(p.Installed), Previous: wireChain(p.Previous), Pending: wireChain(p.Pending),
	})
}

func (s *Server) requestNodeCertificate(x *exchange) error {
	request, err := s.config.Engine.Membership.RequestNodeCertificate(x.r.Context(), &x.call, x.params.ByName("member"))
	if err != nil {
		return err
	}
	return x.respond(wire.NodeCertificateRequest{Request: request})
}

func (s *Server) checkNodeCertificate(x *exchange, in *wire.CheckNodeCertificateRequest) error {
	if in.Chain == "" {
		return codec.MissingField("chain")
	}
	return respondAs(x, wireChain)(s.config.Engine.Membership.CheckNodeCertificate(x.r.Context(), &x.call,
		x.params.ByName("member"), membership.ChainSpec{Chain: in.Chain, Root: in.Root}))
}

func (s *Server) installNodeCertificate(x *exchange, in *wire.InstallNodeCertificateRequest) error {
	return respondAs(x, wireChain)(s.config.Engine.Membership.InstallNodeCertificate(x.r.Context(), &x.call,
		x.params.ByName("member"), membership.ChainSpec(*in)))
}

func (s *Server) undoNodeCertificate(x *exchange, in *wire.UndoNodeCertificateRequest) error {
	if in.To == "" {
		return codec.MissingField("to")
	}
	return respondAs(x, wireChain)(s.config.Engine.Membership.UndoNodeCertificate(x.r.Context(), &x.call,
		x.params.ByName("member"), in.To))
}

func wireChain(c *nodes.CertificateChain) *wire.CertificateChain {
	if c == nil {
		return nil
	}
	out := &wire.CertificateChain{Digest: c.Digest, Issuer: c.Issuer, Root: c.Root, Names: c.Names, Warnings: c.Warnings}
	if !c.NotAfter.IsZero() {
		out.NotAfter = formatUnixMilli(c.NotAfter.UnixMilli())
	}
	return out
}

func wireCertificateIdentity(c *nodes.Certificate) *wire.CertificateIdentity {
	if c.Issuer == "" {
		return nil
	}
	return &wire.CertificateIdentity{Issuer: c.Issuer, Names: c.Names}
}
