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
	latency  latency.Histogram // of answers without a problem
	untimed  atomic.Uint64     // such answers whose time is their client's doing
	rejected []atomic.Uint64   // by place in problem.Codes()
}

func newRouteStats() *routeStats {
	return &routeStats{rejected: make([]atomic.Uint64, len(problem.Codes()))}
}

func (t *routeStats) recordRejection(code string) { t.rejected[problem.Index(code)].Add(1) }

// recordTraffic counts the response in the route's statistics.
func (x *exchange) recordTraffic(took time.Duration) {
	t := x.route.stats
	if t == nil { // of a row that catches what the table has none for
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

// Traffic is what a server has answered on one route since it started.
type Traffic struct {
	// Route is method and path as in openapi.yaml, with " (stream)" for requests that bring one; "other" is what no
	// route takes.
	Route string
	// Operation is what a route that works with data does, such as "encrypt" or "mac/verify"; empty for others.
	Operation string
	Answered  uint64
	Refused   map[string]uint64 // by the code of the problem; only those that there were
	Took      latency.Counts    // of answers without a problem, except streams and long lists
}

// Traffic returns what the server has answered, in the order of the routes.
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

// SignIns are the sign-ins of people in one way since the server started.
type SignIns struct {
	Way                  string // password, provider, device, invitation or passkey
	Good, Denied, Failed uint64 // Failed by the fault of this node or cluster
}

// SignIns returns how people signed in, or tried to. Programs that ask whether their sign-in was approved by now are
// not counted.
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

// displayName returns the route's method and path as openapi.yaml writes them.
func (r *route) displayName() string {
	parts := strings.Split(r.path, "/")
	for i, p := range parts {
		if name, ok := strings.CutPrefix(p, ":"); ok {
			parts[i] = "{" + name + "}"
		}
	}
	return r.method + " " + strings.Join(parts, "/")
}

// CryptoPath begins the path of each route that works with data.
const CryptoPath = "/api/v1/crypto/"

func operationOf(path string) string {
	name, ok := strings.CutPrefix(path, CryptoPath)
	if !ok {
		return ""
	}
	return name
}

// Held is how much callers hold of a limited thing.
type Held struct {
	Resource  string
	Held, Sum int64
}

// Held returns what callers hold of the server.
func (s *Server) Held() []Held {
	of := func(name string, p *quota.Pool) Held { return Held{name, p.Held(), p.Capacity} }
	return []Held{
		of("connections", s.connections), of("request_memory_bytes", s.memory), of("streams", s.streams),
		of("spool_bytes", s.spoolQuota),
	}
}
