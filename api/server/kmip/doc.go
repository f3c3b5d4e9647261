// Package kmip serves KMIP 1.0 to 1.4 request messages. It translates between TTLV and the use cases of package
// objects, which decide on permissions, object states and FIPS gating, and write the audit records.
//
// Handler.Serve splits a message into batch items (message.go), and runs them with the batch executor of ovh/kmip-go.
// Each payload is decoded separately, so that an unsupported or malformed one gets an error that names its operation.
// operations.go lists the operations, and attributes.go the attributes. Package transport handles connections.
package kmip
