package vault

import (
	"net/http"
	"strconv"
	"time"

	"cryptoserve/api/server/internal/codec"
	"cryptoserve/api/server/internal/conn"
	"cryptoserve/api/server/internal/problem"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// version is the version that the status endpoints report. Clients parse it to select features, so it names the Vault
// API level instead of the appliance's release.
const version = "1.15.0+cryptoserve"

// statusRecoverySite is Vault's health status for a disaster recovery replica. Like such a replica, and unlike a Vault
// standby, a standby node does not forward requests.
const statusRecoverySite = 472

// Status is the condition of a node.
type Status struct {
	Initialized bool
	// Sealed is set whenever the node is not ready, because Vault has no other state for a server that cannot serve.
	Sealed  bool
	Standby bool
	Cluster string
}

func statusRoutes() []Route {
	get := func(path string, handle func(*Adapter, *Request) error) Route {
		return Route{Method: http.MethodGet, Path: path, Public: true, Handle: handle}
	}
	return []Route{
		get("sys/health", (*Adapter).health), get("sys/seal-status", (*Adapter).sealStatus),
		get("sys/leader", (*Adapter).leader), get("sys/init", (*Adapter).initStatus),
	}
}

func (a *Adapter) health(r *Request) error {
	s, override := a.Status(), "activecode"
	switch {
	case !s.Initialized:
		r.Status, override = http.StatusNotImplemented, "uninitcode"
	case s.Standby:
		r.Status, override = statusRecoverySite, "drsecondarycode"
	case s.Sealed:
		r.Status, override = http.StatusServiceUnavailable, "sealedcode"
	}
	if text := r.HTTP.URL.Query().Get(override); text != "" {
		code, err := strconv.Atoi(text)
		if err != nil || code < 200 || code > 599 {
			return codec.InvalidField(override, "must be an HTTP status from 200 to 599")
		}
		r.Status = code
	}
	if r.Status == http.StatusNoContent || r.Status == http.StatusNotModified {
		return nil
	}
	recoveryMode := "disabled"
	if s.Standby {
		recoveryMode = "secondary"
	}
	return r.Respond(map[string]any{
		"initialized": s.Initialized, "sealed": s.Sealed, "standby": s.Standby, "performance_standby": false,
		"server_time_utc": a.Now().Unix(), "version": version, "cluster_name": s.Cluster, "cluster_id": s.Cluster,
		"replication_performance_mode": "disabled", "replication_dr_mode": recoveryMode, "enterprise": false,
		"echo_duration_ms": 0, "clock_skew_ms": 0, "replication_primary_canary_age_ms": 0,
	})
}

func (a *Adapter) sealStatus(r *Request) error {
	s := a.Status()
	return r.Respond(map[string]any{
		"type": "pkcs11", "initialized": s.Initialized, "sealed": s.Sealed, "t": 0, "n": 0, "progress": 0, "nonce": "",
		"version": version, "migration": false, "recovery_seal": false, "storage_type": "cryptoserve",
		"cluster_name": s.Cluster, "cluster_id": s.Cluster, "build_date": time.Time{},
	})
}

// leader reports that there is no leader for clients to find, because every node serves every request.
func (a *Adapter) leader(r *Request) error {
	return r.Respond(map[string]any{
		"ha_enabled": false, "is_self": false, "active_time": time.Time{}, "leader_address": "",
		"leader_cluster_address": "", "performance_standby": false, "performance_standby_last_remote_wal": 0,
	})
}

func (a *Adapter) initStatus(r *Request) error {
	return r.Respond(map[string]any{"initialized": a.Status().Initialized})
}

// Unavailable returns the handler for paths under Prefix on a node that is sealed or, if initialized is false,
// unprovisioned. It serves the status endpoints, and returns status 503 with the reason for everything else.
func Unavailable(initialized bool, reason string) http.Handler {
	a := &Adapter{Config: Config{
		Now: time.Now, Status: func() Status { return Status{Initialized: initialized, Sealed: true} },
	}}
	for _, r := range statusRoutes() {
		a.add(r)
	}
	a.add(Route{Path: "{path...}", Handle: func(*Adapter, *Request) error {
		return fault.New(fault.Unavailable, "vault.closed", reason)
	}})
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		route, _ := a.Match(q)
		r := &Request{HTTP: q, Call: new(usecase.Call)}
		if err := a.Serve(route, r, nil); err != nil {
			r.Out, r.Status = AppendError(nil, q, route.Action, err)
		}
		h := w.Header()
		h["Content-Type"], h["Cache-Control"], h["X-Content-Type-Options"] = conn.ApplicationJSON, conn.NoStore, conn.NoSniff
		if r.Status == http.StatusServiceUnavailable {
			h["Retry-After"] = problem.DefaultRetryAfter
		}
		w.WriteHeader(r.Status)
		_, _ = w.Write(r.Out) // #nosec G705 -- JSON that quotes no input; the client may have disconnected
	})
}
