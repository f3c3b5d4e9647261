// Package hsmtest is the conformance suite for HSMs. It checks what an HSM must support and must reject before it can
// be trusted with a master key.
//
// Conformance runs the full suite and needs an empty PKCS#11 token. Derive tests only key derivation, with session
// objects, so it works on a token that is in use and on limited modules.
package hsmtest
