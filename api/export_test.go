package api

import (
	"slices"
	"time"

	"cryptoserve/api/bootstrap"
	"cryptoserve/engine/access/rbac"
)

// RouteInfo is what the tests outside the package compare with the document.
type RouteInfo struct {
	Method, Path string
	Action       rbac.Action
	Anonymous    bool
	BodyBytes    int64
}

// LingerFor sets how long refused streams are read on.
func (l *Limits) LingerFor(d time.Duration) { l.linger = d }

// RouteTable returns the route table with default limits.
func RouteTable() []RouteInfo {
	var list []RouteInfo
	for _, r := range routes(DefaultLimits()) {
		list = append(list, RouteInfo{r.method, r.path, r.action, r.access == accessPublic, r.bodyBytes})
	}
	return list
}

// ClosedRoutes returns the methods and paths of a closed node, in order.
func ClosedRoutes() []string {
	var list []string
	for _, r := range bootstrap.Routes() {
		list = append(list, r.Method+" "+r.Path)
	}
	slices.Sort(list)
	return list
}
