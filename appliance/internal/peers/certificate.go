package peers

import (
	"context"
	"errors"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/nodes"
)

const opCertificate = "appliance.certificate"

// certificateResponse holds a node's state, or the reason why it rejected the call.
type certificateResponse struct {
	State   nodes.CertificateState `json:"state"`
	Refused string                 `json:"refused,omitempty"`
	Field   string                 `json:"field,omitempty"` // the request field that Refused is about
}

// ServeCertificate registers the RPCs through which other members manage this node's API certificate. The calling
// member has authorized the user and enforced dual control.
func (s *Service) ServeCertificate(local func(from string, call nodes.CertificateCall) (nodes.CertificateState, error)) {
	handle := func(_ context.Context, from string, call nodes.CertificateCall) (certificateResponse, error) {
		state, err := local(from, call)
		switch f, refused := errors.AsType[*fault.Error](err); {
		case !refused:
			return certificateResponse{State: state}, err
		case len(f.Fields) > 0:
			return certificateResponse{Refused: f.Fields[0].Detail, Field: f.Fields[0].Name}, nil
		default:
			return certificateResponse{Refused: f.Detail}, nil
		}
	}
	methodReadCertificate.Handle(s, handle)
	methodChangeCertificate.Handle(s, handle)
}

// Certificate has another member perform a step of the procedure for its API certificate.
func (s *Service) Certificate(ctx context.Context, id string, call nodes.CertificateCall) (nodes.CertificateState, error) {
	method := methodChangeCertificate
	if !call.Writes() {
		method = methodReadCertificate
	}
	response, err := callMember(ctx, s, method, id, call)
	return response.State, response.problem(err)
}

func (r *certificateResponse) problem(err error) error {
	switch {
	case err != nil:
		return fault.Wrap(fault.Unavailable, opCertificate, "the node did not respond; check the service on its "+
			"host, then check which certificate it has", err)
	case r.Field != "":
		return fault.BadField(r.Field, r.Refused)
	case r.Refused != "":
		return fault.New(fault.Conflict, opCertificate, r.Refused)
	}
	return nil
}
