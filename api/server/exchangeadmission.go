package server

import (
	"context"

	"cryptoserve/api/server/vault"
	"cryptoserve/engine/access/rbac"
)

// admit runs the steps of Server.admit that apply to the route.
func (x *exchange) admit() error {
	switch {
	case x.route.access != accessPublic:
		err := x.server.admit(x.r.Context(), &x.call, x.route.action, x)
		x.discoverAfterAdmission(err)
		return err
	case !x.route.audited(): // health probes must work under load, and on a node that is not serving
		return nil
	}

	if err := x.server.checkServing(&x.call); err != nil {
		return err
	}
	return x.reserveRequest()
}

// verifyCredential implements applicant.
func (x *exchange) verifyCredential() (*rbac.Subject, error) {
	values := x.r.Header["Authorization"]
	switch {
	case x.route.vault:
		return x.verifyVaultToken()
	case len(values) == 0 && x.route.sdkCookie && x.hasSDKCookie():
		return x.authenticateSDK()
	case len(values) == 0 && len(x.r.CookiesNamed(sessionCookie)) > 0:
		return x.authenticateBrowser()
	case len(values) == 0 && x.hasClientCertificate():
		// Check the origin to prevent CSRF. Like cookies, client certificates are sent automatically with cross-site
		// requests.
		if err := x.checkSameOrigin(); err != nil {
			return nil, err
		}
		return x.server.config.Auth.Certificate(x.r.TLS.PeerCertificates[0])
	}

	if len(values) != 1 {
		// Treat a repeated Authorization header like a missing one, because a proxy and this node could pick different
		// values.
		return x.server.config.Auth.Authenticate("")
	}

	if x.call.Background {
		return x.server.config.Auth.AuthenticateIdle(values[0])
	}
	return x.server.config.Auth.Authenticate(values[0])
}

// backgroundHeader marks a request that the console makes without a user's action.
const backgroundHeader = "Console-Background"

// preauthorize implements applicant. It leaves a body that exceeds the route's limit to readBody.
func (x *exchange) preauthorize(ctx context.Context) error {
	if err := x.resolveVaultRoute(ctx); err != nil {
		return err
	}

	length := x.r.ContentLength
	smallBody := length >= 0 && length <= baseBodyBytes
	overLimit := x.route.bodyBytes == 0 || length > x.route.bodyBytes
	if smallBody || overLimit || !x.acceptsInput() {
		return nil
	}

	if err := x.server.config.Engine.Admission.Preauthorize(ctx, &x.call, x.route.action); err != nil {
		return err
	}
	if x.route.adapted == nil {
		return nil
	}
	return x.route.adapter.Preauthorize(ctx, x.route.adapted, &x.vault.Params, &x.call)
}

func (x *exchange) hasCredential() bool {
	header := x.r.Header
	if x.route.vault && vault.Token(header) != "" {
		return true
	}
	return len(header["Authorization"]) > 0 || len(header["Cookie"]) > 0 || x.hasClientCertificate()
}

func (x *exchange) hasClientCertificate() bool {
	return x.r.TLS != nil && len(x.r.TLS.PeerCertificates) > 0
}

// limitAnonymous applies the limits for a request without a credential. If it succeeds, call releaseAnonymousSlot.
func (x *exchange) limitAnonymous() error {
	if x.r.ProtoMajor > 1 { // with HTTP/2, the connection limit does not limit requests
		if err := x.reserveRequest(); err != nil {
			return err
		}
	}

	x.acquireAnonymousSlot()
	return nil
}

// acquireAnonymousSlot waits for a slot in the semaphore that limits concurrent unauthenticated requests. The limit
// keeps a flood of such requests from starving authenticated requests of CPU time. Call releaseAnonymousSlot before any
// blocking operation.
func (x *exchange) acquireAnonymousSlot() {
	x.server.anonymousSlots <- struct{}{}
	x.hasAnonymousSlot = true
}

func (x *exchange) releaseAnonymousSlot() {
	if x.hasAnonymousSlot {
		x.hasAnonymousSlot = false
		<-x.server.anonymousSlots
	}
}
