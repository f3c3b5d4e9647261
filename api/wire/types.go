package wire

// The types in this file have no schema of their own in the OpenAPI documents.

// More contains the cursor of the next page.
type More struct {
	// Next is the cursor to send as the "after" query parameter to get the next page. It is absent on the last page.
	Next string `json:"next,omitempty"`
}

// SetupAccess is the content of setup.json, which a node writes to its data directory for local administrators.
type SetupAccess struct {
	Server      string `json:"server"`
	Address     string `json:"address,omitempty"` // host:port of the listener, as reached from the node's own host
	Certificate string `json:"certificate"`       // PEM, of the node or its CA
	Fingerprint string `json:"fingerprint,omitempty"`
	Code        string `json:"code,omitempty"`  // setup code; only while unprovisioned or sealed
	State       string `json:"state,omitempty"` // StateUnprovisioned or StateSealed; set only with Code
	PIN         bool   `json:"pin,omitempty"`   // the sealed node already has its HSM PIN
}

// TemporaryCertificateName is the common name of the self-signed certificate that an unprovisioned or sealed node
// presents.
const TemporaryCertificateName = "temporary node certificate"

// ResumeRequest tells restarted nodes to resume serving without waiting for a node that is still stopped. Restarted
// nodes normally wait, even with a quorum, until they can confirm that their data was not rolled back. The request is
// accepted only on the node's local Unix socket.
type ResumeRequest struct {
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"` // resume even if a node is known to be rolled back
}

// ResumeResponse names the nodes that stopped waiting as a result of a ResumeRequest.
type ResumeResponse struct {
	Nodes []string `json:"nodes"`
}

// IssuedTokens holds an initial access token and refresh token.
type IssuedTokens struct {
	AccessToken      string `json:"access_token,omitempty"`
	TokenType        string `json:"token_type,omitempty"` // "bearer"
	ExpiresAt        string `json:"expires_at,omitempty"` // expiry of the access token
	RefreshToken     string `json:"refresh_token,omitempty"`
	RefreshExpiresAt string `json:"refresh_expires_at,omitempty"`
}

// RewrapRequest re-encrypts a ciphertext under the context's active key version. The plaintext does not leave the
// appliance. The response is an EncryptResponse.
type RewrapRequest struct {
	Ciphertext     []byte `json:"ciphertext"`
	Context        string `json:"context"`
	AssociatedData []byte `json:"associated_data,omitempty"`
}

// AuditQuery filters audit records. An empty field matches all records.
type AuditQuery struct {
	From, To  string // RFC 3339; From is inclusive, To exclusive
	RequestID string
	Receipt   string // selects one record
	Subject   string // application or user ID
	Action    string // also matches the variants that a policy on it covers, such as batches and streams
	Context   string
	KeyID     string
	Result    string // success, denied, failed or started
	Code      string
	Changes   bool   // only successful writes, or writes with the given Result if set
	Missed    bool   // only other users' changes between the caller's last two logins
	Limit     int    // 1 to 1000; 0 means 50
	After     string // Next from the previous response

	ExactAction bool   // Action matches no variants
	Category    string // use, decrypt, encrypt, sign, reveal or login; an alternative to Action

	Object  string // context:NAME, key:NAME, secret:STORE/PATH or kmip:ID; unlike Context and KeyID, follows the object
	GroupBy string // subject or resource; the response has Groups and Hours instead of Records

	Fingerprint string // 16 hex digits; selects the reads and rewraps of one ciphertext
	Label       string // selects the request IDs LABEL.SUFFIX
}

// AuditUsageQuery selects usage totals.
type AuditUsageQuery struct {
	Month   string // such as 2026-12; empty means all
	Tenants bool   // totals per tenant; operators only
	Limit   int    // maximum rows; 0 means all
	After   string // Next from the previous response

	Subjects string // up to 100 application or user IDs, separated by commas; empty means all
	Recent   bool   // respond quickly, and cover only the newest part of a long log

	// With any of these, the rows count the uses of keys and secrets instead of each month's requests.
	Days    int    // today and this many days before it
	Object  string // context:NAME, key:NAME, secret:STORE/PATH or kmip:ID
	KeyID   string // a key version, a version of the selected secret, or awaiting-destruction
	GroupBy string // any of subject, day, resource and key_id, separated by commas
}

// AuditLinesQuery selects lines from one node's audit log.
type AuditLinesQuery struct {
	Node  string
	After uint64 // return records with a sequence number above this
	Last  uint64 // last sequence number to return; 0 means the newest record
}
