package api

import (
	"slices"
	"time"

	"cryptoserve/api/bootstrap"
	"cryptoserve/engine/access/rbac"
)

// RouteInfo describes a route so that external tests can compare it with the OpenAPI document.
type RouteInfo struct {
	Method, Path string
	Action       rbac.Action
	Anonymous    bool
	BodyBytes    int64
}

// LingerFor sets how long the server keeps draining a rejected stream.
func (l *Limits) LingerFor(d time.Duration) { l.linger = d }

// RouteTable returns the route table with default limits.
func RouteTable() []RouteInfo {
	var list []RouteInfo
	for _, r := range routes(DefaultLimits()) {
		list = append(list, RouteInfo{r.method, r.path, r.action, r.access == accessPublic, r.bodyBytes})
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
