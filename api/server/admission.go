package server

import (
	"context"
	"time"

	"cryptoserve/api/server/auth"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/sys/deadline"
	"cryptoserve/engine/usecase"
)

// applicant supplies the steps of admission that depend on the protocol. exchange implements it for the REST API and the
// Vault-compatible API, and kmipItem for KMIP.
type applicant interface {
	// verifyCredential authenticates the request against this node's current state.
	verifyCredential() (*rbac.Subject, error)
	// preauthorize denies a request whose input is expensive to read or decode, if its subject lacks the permission.
	preauthorize(ctx context.Context) error
	// reserveRequest charges the request to the subject's memory quota.
	reserveRequest() error
	// countProtocols adds an authenticated request to Server.ProtocolUse.
	countProtocols()
}

// admit is the admission pipeline of every authenticated request, on every protocol. The request's input is decoded only
// after it succeeds. The engine then authorizes the decoded operation, runs its remaining checks, and only then queues
// for expensive work.
//
// The rate limit precedes authorization, so that it also limits the denials that a subject can cause.
func (s *Server) admit(ctx context.Context, call *usecase.Call, action rbac.Action, request applicant) (err error) {
	if err := s.checkServing(call); err != nil {
		return err
	}
	if s.config.Refuses != nil {
		if err := s.config.Refuses(action); err != nil {
			return err
		}
	}

	if call.Subject, err = s.authenticate(ctx, call, request); err != nil {
		return err
	}
	request.countProtocols()

	if err := s.config.Engine.Admission.Admit(call, action); err != nil {
		return err
	}

	if err := request.preauthorize(ctx); err != nil {
		return err
	}
	return request.reserveRequest()
}

// authenticate returns the subject of a request. An unknown credential is looked up a second time, because another node
// may have just created it.
func (s *Server) authenticate(ctx context.Context, call *usecase.Call, request applicant) (*rbac.Subject, error) {
	subject, err := request.verifyCredential()
	if !auth.IsUnknownCredential(err) {
		return subject, err
	}

	if err := s.config.Engine.Admission.RetryCredential(ctx, call, err); err != nil {
		return nil, err
	}
	return request.verifyCredential()
}

// workContext returns the context for an admitted request that may queue for the HSM, password hashing or other slow
// work. The queues charge the request's caller. The time in which a revocation waits for another node's lease to expire
// does not count toward the timeout.
func workContext(ctx context.Context, call *usecase.Call, timeout time.Duration) (context.Context, context.CancelFunc) {
	return deadline.WithTimeout(quota.WithCaller(ctx, call.Caller()), timeout)
}
