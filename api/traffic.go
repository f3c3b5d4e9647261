package api

import (
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/api/internal/problem"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/latency"
)

// routeStats counts the responses of a route.
type routeStats struct {
	latency  latency.Histogram // successful responses
	untimed  atomic.Uint64     // successful streams and long lists, which are not timed
	rejected []atomic.Uint64   // error responses by code, indexed like problem.Codes()
}

func newRouteStats() *routeStats {
	return &routeStats{rejected: make([]atomic.Uint64, len(problem.Codes()))}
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
	return append(list, s.unmatched.snapshot("other", ""))
}

func (t *routeStats) snapshot(route, operation string) Traffic {
	out := Traffic{Route: route, Operation: operation, Took: t.latency.Read()}
	out.Answered = out.Took.Total() + t.untimed.Load()
	for i := range t.rejected {
		if n := t.rejected[i].Load(); n > 0 {
			if out.Refused == nil {
				out.Refused = map[string]uint64{}
			}
			out.Refused[problem.Codes()[i]] = n
		}
	}
	return out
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
	of := func(name string, p *quota.Pool) Held { return Held{name, p.Held(), p.Capacity} }
	return []Held{
		of("connections", s.connections), of("request_memory_bytes", s.memory), of("streams", s.streams),
		of("spool_bytes", s.spoolQuota),
	}
}
