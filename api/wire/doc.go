// Package wire holds the JSON bodies of the API, one type for both sides. Byte strings are standard base64 with padding
// (RFC 4648 section 4).
//
// The types in types_gen.go are generated from api/openapi.yaml and api/bootstrap/openapi.yaml, together with the plain
// methods of package client. After changing a document, run 'go generate ./api/wire'.
package wire

//go:generate go run cryptoserve/tools/apigen ..
