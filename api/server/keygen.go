package server

import (
	"context"
	"net/http"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/quota"
	"cryptoserve/engine/sys/deadline"
)

// withHSMKeygen marks a route that may generate a key pair in the HSM, like x-generates-key in openapi.yaml.
func withHSMKeygen(r route) route {
	r.generatesKey = true
	return r
}

// workContext returns the context for the route's handler. If the route generates a key, the HSM's time counts toward
// neither the route's timeout nor the connection's. A long-running route has no overall limit.
func (x *exchange) workContext() (context.Context, context.CancelFunc) {
	if !x.route.generatesKey && !x.route.longRunning {
		return workContext(x.r.Context(), &x.call, x.route.timeout)
	}
	control, writeTimeout := http.NewResponseController(x.w), x.server.config.Limits.WriteTimeout
	limit := wire.KeygenTimeout
	if x.route.longRunning {
		limit = wire.NoTimeout
	}
	// Only test response writers, which do not support deadlines, return errors here.
	_ = control.SetWriteDeadline(time.Now().Add(limit + writeTimeout))
	total, cancelTotal := context.WithTimeout(quota.WithCaller(x.r.Context(), x.call.Caller()), limit)
	ctx, cancel := deadline.WithTimeout(total, x.route.timeout)
	return ctx, func() {
		cancel()
		cancelTotal()
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
	}
}
