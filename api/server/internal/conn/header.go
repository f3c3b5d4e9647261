package conn

// DefaultHeaderBytes is the default limit on the request line and the headers together.
const DefaultHeaderBytes = 16 << 10

// Constant header values, shared by all responses to avoid allocations. net/http does not modify them.
var (
	ApplicationJSON = []string{"application/json"}
	ProblemJSON     = []string{"application/problem+json"}
	ApplicationYAML = []string{"application/yaml"} // RFC 9512
	NoStore         = []string{"no-store"}
	NoTransform     = []string{"no-store, no-transform"}
	NoSniff         = []string{"nosniff"}
)
