package wire

// The types in this file have no schema of their own in the OpenAPI documents.

// More contains the cursor of the next page.
type More struct {
	// Next is what the query's after must be for the following page. It is absent at the end of the list.
	Next string `json:"next,omitempty"`
}

// SetupAccess is what a node writes into setup.json of its data directory, for those who may read the files of its machine.
type SetupAccess struct {
	Server      string `json:"server"`
	Address     string `json:"address,omitempty"` // host:port of the listener, as reached from the node's own host
	Certificate string `json:"certificate"`       // PEM, of the node or its CA
	Fingerprint string `json:"fingerprint,omitempty"`
	Code        string `json:"code,omitempty"`  // the setup code; absent while the node is open
	State       string `json:"state,omitempty"` // StateUnprovisioned or StateSealed, with a code
	PIN         bool   `json:"pin,omitempty"`   // a sealed node has the PIN of its token
}

// ResumeRequest unblocks a quorum that cannot rule out a rollback. It is accepted on the local socket only.
type ResumeRequest struct {
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"` // even if a node is known to be rolled back
}

// ResumeResponse names the nodes that were unblocked.
type ResumeResponse struct {
	Nodes []string `json:"nodes"`
}

// IssuedTokens are a first access token and refresh token.
type IssuedTokens struct {
	AccessToken      string `json:"access_token,omitempty"`
	TokenType        string `json:"token_type,omitempty"` // "bearer"
	ExpiresAt        string `json:"expires_at,omitempty"` // of the access token
	RefreshToken     string `json:"refresh_token,omitempty"`
	RefreshExpiresAt string `json:"refresh_expires_at,omitempty"`
}

// RewrapRequest asks to encrypt the content of a frame again under the context's active key version. The plaintext stays in the
// appliance. The answer is an EncryptResponse.
type RewrapRequest struct {
	Ciphertext     []byte `json:"ciphertext"`
	Context        string `json:"context"`
	AssociatedData []byte `json:"associated_data,omitempty"`
}

// AuditQuery says which audit records are wanted. An empty field matches all.
type AuditQuery struct {
	From, To  string // RFC 3339; the records from the one time to before the other
	RequestID string
	Receipt   string // of an answer: one record
	Subject   string // id of an application or user
	Action    string
	Context   string
	KeyID     string
	Result    string // success, denied, failed or started
	Code      string
	Changes   bool   // acts that changed something; with a Result, those that could have
	Missed    bool   // changes by others since the last session of whoever asks began, before the present one
	Limit     int    // 1 to 1000; 0 is 50
	After     string // Next of the answer before
}

// AuditUsageQuery says which sums are wanted.
type AuditUsageQuery struct {
	Month   string // such as 2026-12; empty is all
	Tenants bool   // each tenant as a whole, for operators
	Limit   int    // how many rows at most; 0 is all
	After   string // Next of the answer before
}

// AuditLinesQuery says which lines of one node's log are wanted.
type AuditLinesQuery struct {
	Node  string
	After uint64 // the record before the first one
	Last  uint64 // 0 is the newest
}
