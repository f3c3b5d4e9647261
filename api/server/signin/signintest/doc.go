// Package signintest provides identity providers on loopback TLS for testing package signin: an OpenID provider
// based on zitadel/oidc, and a fake GitHub that validates codes, PKCE, client secrets and scopes as strictly as
// GitHub does. Authorize completes their login pages as a browser would.
//
// For negative tests, Provider.Edit modifies and re-signs ID tokens before they are returned.
package signintest
