package server

import (
	"slices"
	"sync/atomic"
	"time"

	"cryptoserve/api/server/bootstrap"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/access/rbac"
)

// RouteInfo describes a route so that external tests can compare it with the OpenAPI document.
type RouteInfo struct {
	Method, Path string
	Action       rbac.Action
	Anonymous    bool
	BodyBytes    int64
	GeneratesKey bool
	LongRunning  bool
}

// MaxHeldRequests limits the requests that a starting server holds.
const MaxHeldRequests = maxHeldRequests

// HeldRequests returns the counter of those requests.
func (s *Server) HeldRequests() *atomic.Int64 { return &s.heldRequests }

// LingerFor sets how long the server keeps draining a rejected stream.
func (l *Limits) LingerFor(d time.Duration) { l.linger = d }

// RouteTable returns the route table with default limits.
func RouteTable() []RouteInfo {
	var list []RouteInfo
	for _, r := range routes(DefaultLimits()) {
		list = append(list, RouteInfo{r.method, r.path, r.action, r.access == accessPublic, r.bodyBytes, r.generatesKey, r.longRunning})
	}
	return list
}

// ClosedRoutes returns the sorted methods and paths of the bootstrap API.
func ClosedRoutes() []string {
	var list []string
	for _, r := range bootstrap.Routes() {
		list = append(list, r.Method+" "+r.Path)
	}
	slices.Sort(list)
	return list
}

// FillMemory leaves only the given amount of request memory to callers without the reserve, until release is called.
func (s *Server) FillMemory(leave int64) (release func(), err error) {
	hold := new(quota.Hold)
	return hold.Release, s.memory.Acquire(hold, new(quota.Caller), s.memory.Capacity-s.memory.Reserved-leave)
}

// HeldMemory returns the request memory in use.
func (s *Server) HeldMemory() int64 { return s.memory.Held() }
