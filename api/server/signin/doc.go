// Package signin authenticates users with an OpenID Connect provider or GitHub and returns their Identity.
//
// The package has no notion of users, sessions or routes. One handler calls Begin, sets the returned cookie and
// redirects the browser to the returned URL. A second handler receives the provider's callback and passes its query and
// the cookie to Finish. The caller maps the Identity to a user and authorizes that user.
//
// The package uses the OAuth 2.0 authorization code flow with S256 PKCE (RFC 6749 section 4.1, RFC 7636, RFC 9700),
// plus OpenID Connect Core 1.0 section 3.1 where the provider supports it. Each sign-in has a state value, a nonce and
// a PKCE verifier of 256 random bits each. They are stored in the cookie, encrypted under a key that all nodes share,
// so any node can handle the callback. A state value is valid for ten minutes, is bound to one provider and one
// browser, and can be used once per node. The provider is responsible for making each authorization code single-use.
//
// An Identity has an email address only if the provider reports the address as verified. Rejected sign-ins return the
// same message to the user, with a cause in the error chain for the audit log. Errors never quote data from a browser
// or provider, except for the names in an invalid TLS certificate.
package signin
