package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"cryptoserve/api"
	"cryptoserve/api/wire"
	"cryptoserve/engine/fault"
)

const (
	// machineSocket is where a node answers root and its own user on its machine, in the runtime directory that systemd gives it.
	machineSocket = "node.sock"
	machineIdle   = 10 * time.Second
	machineBytes  = 4 << 10
)

// serveMachine lets root and the service account upgrade or resume the node without a session. Only they can reach the
// socket.
func (n *node) serveMachine() (stop func()) {
	if dir := os.Getenv("RUNTIME_DIRECTORY"); dir != "" {
		return n.serveMachineIn(dir)
	}
	return n.serveMachineIfBlocked()
}

func (n *node) serveMachineIn(dir string) (stop func()) {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /resume", n.serveResume)
	mux.HandleFunc("GET /state", func(w http.ResponseWriter, _ *http.Request) { answerMachine(w, http.StatusOK, n.state()) })
	mux.HandleFunc("POST /upgrade", func(w http.ResponseWriter, r *http.Request) {
		var in wire.UpgradeNodeRequest
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, machineBytes)).Decode(&in)
		var done upgradeAnswer
		if err == nil {
			done, err = n.noteUpgrade(r.Context(), upgradeOrder{Interrupt: in.Interrupt}, onMachine())
		}
		switch {
		case err == nil:
			answerMachine(w, http.StatusOK, wire.UpgradedNode{ID: n.identity.NodeID, From: done.From, To: done.To})
		case fault.Of(err).Retryable():
			answerMachine(w, http.StatusServiceUnavailable, wire.Problem{Code: fault.Of(err).Code(), Detail: faultText(err)})
		default:
			n.log.Warn("the node does not restart into the installed program", "error", err)
			answerMachine(w, http.StatusConflict, wire.Problem{Code: fault.Of(err).Code(), Detail: faultText(err)})
		}
	})
	return n.serveSocket(dir, mux)
}

// serveSocket serves mux on machineSocket in dir.
func (n *node) serveSocket(dir string, mux http.Handler) (stop func()) {
	path := filepath.Join(dir, machineSocket)
	_ = os.Remove(path) // of a node that was killed
	l, err := new(net.ListenConfig).Listen(context.Background(), "unix", path)
	if err == nil {
		err = os.Chmod(path, 0o600)
	}
	if err != nil {
		n.log.Warn("no local socket for 'cryptoserve upgrade' and 'cryptoserve cluster resume'", "error", err)
		return func() {}
	}
	n.socket.Store(&path)
	server := &http.Server{Handler: mux, ReadTimeout: machineIdle, IdleTimeout: machineIdle, ErrorLog: api.ServerLog(n.log)}
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			n.log.Warn("'cryptoserve upgrade' does not work on this machine any more", "error", err)
		}
	}()
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
	}
}

func answerMachine(w http.ResponseWriter, status int, answer any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer) // whoever asked may have gone
}
