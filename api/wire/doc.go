// Package wire defines the JSON request and response bodies, shared by the server and the client. Byte strings are
// standard base64 with padding (RFC 4648 section 4).
//
// The types in types_gen.go are generated from api/openapi.yaml and api/bootstrap/openapi.yaml, together with most
// methods of package client. After changing either document, run 'make generate-api'.
package wire

//go:generate go run cryptoserve/tools/dev/apigen ..
