package server

import (
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/latency"
	"cryptoserve/engine/service/encryption"
)

// routeStats counts the responses of a route.
type routeStats struct {
	latency  latency.Histogram // successful responses
	untimed  atomic.Uint64     // successful streams and long lists, which are not timed
	rejected []atomic.Uint64   // error responses by code, indexed like problem.Codes()
	// failedItems counts the failed items of successful batch responses, indexed like rejected.
	failedItems []atomic.Uint64
	invalid     atomic.Uint64 // successful responses that report a failed verification
}

func newRouteStats() *routeStats {
	n := len(problem.Codes())
	return &routeStats{rejected: make([]atomic.Uint64, n), failedItems: make([]atomic.Uint64, n)}
}

func (t *routeStats) recordRejection(code string) { t.rejected[problem.Index(code)].Add(1) }

// recordTraffic counts the response in the route's statistics.
func (x *exchange) recordTraffic(took time.Duration) {
	t := x.route.stats
	if t == nil { // the request matched no route
		t = x.server.unmatched
	}
	switch {
	case x.problemCode != "":
		t.recordRejection(x.problemCode)
	case x.route.streams, x.listStarted:
		t.untimed.Add(1)
	default:
		t.latency.Observe(took)
	}
}

// recordItems counts the failed items of a batch.
func (x *exchange) recordItems(res *encryption.BatchResult) {
	for i := range res.Items {
		if err := res.Items[i].Err; err != nil {
			x.route.stats.failedItems[problem.Index(fault.Of(err).Code())].Add(1)
		}
	}
}

// recordVerification counts a signature, MAC, password or token that is not valid.
func (x *exchange) recordVerification(valid bool) {
	if !valid {
		x.route.stats.invalid.Add(1)
	}
}

// Traffic holds one route's response statistics since the server started.
type Traffic struct {
	// Route is the method and path as in openapi.yaml, with the suffix " (stream)" for streaming requests. It is
	// "other" for unmatched requests.
	Route string
	// Operation is the name of a cryptographic operation, such as "encrypt" or "mac/verify". It is empty for other
	// routes.
	Operation string
	Answered  uint64
	Refused   map[string]uint64 // by error code; zero counts are omitted
	Took      latency.Counts    // latency of successful responses, except streams and long lists
	// FailedItems and Invalid count failures inside successful responses: batch items by error code, and verifications
	// that returned false.
	FailedItems map[string]uint64
	Invalid     uint64
}

// Traffic returns the response statistics in route table order.
func (s *Server) Traffic() []Traffic {
	list := make([]Traffic, 0, len(s.routes)+1)
	for i := range s.routes {
		r := &s.routes[i]
		list = append(list, r.stats.snapshot(r.displayName(), operationOf(r.path)))
		if r.stream != nil {
			list = append(list, r.stream.stats.snapshot(r.displayName()+" (stream)", ""))
		}
	}
	list = append(list, s.vaultTraffic()...)
	return append(list, s.unmatched.snapshot("other", ""))
}

func (t *routeStats) snapshot(route, operation string) Traffic {
	out := Traffic{
		Route: route, Operation: operation, Took: t.latency.Read(), Refused: countsByCode(t.rejected),
		FailedItems: countsByCode(t.failedItems), Invalid: t.invalid.Load(),
	}
	out.Answered = out.Took.Total() + t.untimed.Load()
	return out
}

// countsByCode returns the nonzero counters by error code, or nil if there are none.
func countsByCode(counters []atomic.Uint64) (counts map[string]uint64) {
	for i := range counters {
		if n := counters[i].Load(); n > 0 {
			if counts == nil {
				counts = map[string]uint64{}
			}
			counts[problem.Codes()[i]] = n
		}
	}
	return counts
}

// signInMethods maps the actions that complete a sign-in to the name of the method.
var signInMethods = map[rbac.Action]string{
	rbac.Login:              "password",
	rbac.FinishSignIn:       "provider",
	rbac.RedeemDevice:       "device",
	rbac.AcceptInvitation:   "invitation",
	rbac.FinishPasskeyLogin: "passkey",
}

// SignIns holds the number of user sign-ins with one authentication method since the server started.
type SignIns struct {
	Way                  string // password, provider, device, invitation or passkey
	Good, Denied, Failed uint64 // Failed counts server errors
}

// SignIns returns the sign-in counts for each method. Polls of a pending device login are not counted.
func (s *Server) SignIns() []SignIns {
	var list []SignIns
	for i := range s.routes {
		r := &s.routes[i]
		way := signInMethods[r.action]
		if way == "" {
			continue
		}
		tried := r.stats.snapshot("", "")
		one := SignIns{Way: way, Good: tried.Answered}
		for code, n := range tried.Refused {
			switch {
			case code == "authorization-pending" || code == "slow-down":
			case problem.IsServerError(code):
				one.Failed += n
			default:
				one.Denied += n
			}
		}
		list = append(list, one)
	}
	return list
}

// displayName returns the route's method and path as they appear in openapi.yaml.
func (r *route) displayName() string {
	parts := strings.Split(r.path, "/")
	for i, p := range parts {
		if name, ok := strings.CutPrefix(p, ":"); ok {
			parts[i] = "{" + name + "}"
		}
	}
	return r.method + " " + strings.Join(parts, "/")
}

// CryptoPath is the path prefix of all cryptographic operations, such as encrypt and sign.
const CryptoPath = "/api/v1/crypto/"

func operationOf(path string) string {
	name, ok := strings.CutPrefix(path, CryptoPath)
	if !ok {
		return ""
	}
	return name
}

// Held describes the usage of a limited resource, such as connections or request memory. The Held field is the amount
// in use, and the Sum field is the capacity.
type Held struct {
	Resource  string
	Held, Sum int64
}

// Held returns the usage of the server's limited resources.
func (s *Server) Held() []Held {
	of := func(name string, p *quota.Pool) Held {
		held, capacity := p.Usage()
		return Held{name, held, capacity}
	}
	list := []Held{
		of("connections", s.connections), of("request_memory_bytes", s.memory), of("streams", s.streams),
		of("spool_bytes", s.spoolQuota),
	}
	if p := s.kmip.Load(); p != nil {
		list = append(list, of("kmip_connections", p.connections), of("kmip_handshakes", p.handshakes))
	}
	return list
}
