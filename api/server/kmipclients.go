package server

import (
	"encoding/hex"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/applications"
	"cryptoserve/engine/sys/certfile"
)

const kmipClientsPath = "/api/v1/kmip/clients"

func kmipClientRoutes(l Limits) []route {
	return []route{
		listRoute(l, kmipClientsPath, rbac.ListKMIPClients, (*Server).listKMIPClients),
		writeRoute(l, http.MethodPost, kmipClientsPath, rbac.EnrollKMIPClient, withBody((*Server).enrollKMIPClient)),
		writeRoute(l, http.MethodPost, kmipClientsPath+"/:application/renew", rbac.RenewKMIPClient,
			withOptionalBody((*Server).renewKMIPClient)),
	}
}

func (s *Server) listKMIPClients(x *exchange) error {
	return respondList(x, "clients", s.config.Engine.Applications.KMIPClients, loading[*entity.Application](s.wireKMIPClient), "prefix")
}

func (s *Server) wireKMIPClient(c *applications.KMIPClient) wire.KMIPClient {
	app := c.Application
	out := wire.KMIPClient{ID: app.ID, Name: app.Name, Status: app.Status.String(), Stores: []wire.KMIPStoreAccess{}}
	for _, g := range c.Grants {
		out.Stores = append(out.Stores, wire.KMIPStoreAccess{Name: g.Store, Read: g.Read, Write: g.Write})
	}
	if len(app.Certificate) == 0 {
		out.CertificateState = "none"
	}
	if c.Certificate == nil {
		return out
	}
	now := s.config.Now()
	out.Certificate, out.Subject = string(certfile.EncodePEM(c.Certificate)), certfile.Name(c.Certificate.RawSubject)
	out.CertificateKey, out.ExpiresAt = hex.EncodeToString(app.Certificate), formatTime(c.Certificate.NotAfter)
	switch {
	case now.After(c.Certificate.NotAfter):
		out.CertificateState = "expired"
	case app.KMIPCertificate.ExpiresSoon(now.UnixMilli()):
		out.CertificateState = "expiring"
	default:
		out.CertificateState = "valid"
	}
	return out
}

// maxValidityDays is longer than the lifetime of any CA certificate.
const maxValidityDays = 36500

func (x *exchange) parseKMIPCredential(in *wire.RenewKMIPClientRequest) (applications.KMIPCredential, error) {
	if in.ValidityDays < 0 || in.ValidityDays > maxValidityDays {
		return applications.KMIPCredential{}, codec.InvalidField("validity_days", "must be between 1 and 36500")
	}
	key, err := x.parseApplicationKey(&wire.ApplicationKey{ClientCertificate: in.ClientCertificate, Proof: in.Proof})
	return applications.KMIPCredential{
		CSR: []byte(in.CSR), Lifetime: time.Duration(in.ValidityDays) * 24 * time.Hour, Own: key.Leaf, Proofs: key.Proofs,
	}, err
}

func (s *Server) enrollKMIPClient(x *exchange, in *wire.EnrollKMIPClientRequest) error {
	credential, err := x.parseKMIPCredential(&wire.RenewKMIPClientRequest{
		CSR: in.CSR, ValidityDays: in.ValidityDays, ClientCertificate: in.ClientCertificate, Proof: in.Proof,
	})
	if err != nil {
		return err
	}
	client, err := s.config.Engine.Applications.EnrollKMIPClient(x.r.Context(), &x.call, applications.KMIPEnrollment{
		Name: in.Name, Team: in.Team, Environment: in.Environment, Description: in.Description, Store: in.Store,
		ReadOnly: in.ReadOnly, Reason: in.Reason, KMIPCredential: credential,
	})
	if err != nil {
		return err
	}
	out := s.wireEnrollment(x, client)
	if client.Approval == nil {
		x.setCreated(applicationsPath + "/" + client.Application.ID)
	} else {
		x.setCreated(approvalsPath + "/" + client.Approval.ID)
		out.Approval = new(wireApproval(client.Approval, s.config.Now()))
	}
	return x.respond(out)
}

func (s *Server) renewKMIPClient(x *exchange, in *wire.RenewKMIPClientRequest) error {
	credential, err := x.parseKMIPCredential(in)
	if err != nil {
		return err
	}
	client, err := s.config.Engine.Applications.RenewKMIPClient(x.r.Context(), &x.call, x.params.ByName("application"), credential)
	if err != nil {
		return err
	}
	return x.respond(s.wireEnrollment(x, client))
}

func (s *Server) wireEnrollment(x *exchange, client *applications.KMIPClient) wire.KMIPEnrollment {
	return wire.KMIPEnrollment{
		Client: s.wireKMIPClient(client), CACertificates: string(s.config.Engine.Applications.KMIPTrust()), Servers: s.kmipServers(x.r),
		Warnings: clientCertificateWarnings(client.Certificate),
	}
}

// kmipServers returns the KMIP addresses of the service name and of each node, or nothing if KMIP is disabled on this
// node. All are assumed to use this node's port.
func (s *Server) kmipServers(r *http.Request) []string {
	servers := []string{}
	if s.config.KMIPAddress == nil {
		return servers
	}
	host, port, err := net.SplitHostPort(s.config.KMIPAddress())
	if err != nil {
		return servers
	}
	addresses := s.config.Engine.Applications.APIAddresses()
	if len(addresses) == 0 {
		if addresses = []string{s.publicHost(r)}; host != "" && !net.ParseIP(host).IsUnspecified() {
			addresses[0] = net.JoinHostPort(host, port)
		}
	}
	if service := s.serviceURL(); service != "" {
		addresses = slices.Insert(addresses, 0, strings.TrimPrefix(service, "https://"))
	}
	for _, address := range addresses {
		server := net.JoinHostPort((&url.URL{Host: address}).Hostname(), port)
		if !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
	}
	return servers
}
