// Package api holds the OpenAPI documents, which define the REST API.
//
// Code that runs on a node is under server. The other directories hold the clients and what they share. Of those, sdk,
// client, credentials, wire, evidence and python are released, and stay compatible. Start with package sdk to use the
// appliance from an application, and with package client to administer it.
package api

import _ "embed" // for the documents // for the documents

// Document describes the API of an operational node, in YAML. It must not be modified.
//
//go:embed openapi.yaml
var Document []byte

// BootstrapDocument describes the API of an unprovisioned or sealed node, in YAML. It must not be modified.
//
//go:embed bootstrap/openapi.yaml
var BootstrapDocument []byte
