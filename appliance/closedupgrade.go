package appliance

import (
	"context"
	"errors"
	"net/http"
	"os"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/fault"
)

// serveClosedMachine is serveMachine for an unprovisioned or sealed node. Such a node serves nobody, so an upgrade does
// not wait for the other nodes.
func (n *node) serveClosedMachine(state wire.State) (stop func()) {
	dir := os.Getenv("RUNTIME_DIRECTORY")
	if dir == "" {
		return func() {}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		answerMachine(w, http.StatusServiceUnavailable, wire.Problem{
			Code: fault.Unavailable.Code(), Detail: "the node is " + state.State,
		})
	})
	mux.HandleFunc("GET /state", func(w http.ResponseWriter, _ *http.Request) { answerMachine(w, http.StatusOK, state) })
	mux.HandleFunc("POST /upgrade", func(w http.ResponseWriter, r *http.Request) {
		to, err := n.upgradeClosed(r.Context())
		if err != nil {
			n.log.Warn("the node does not restart into the installed version", "error", err)
			answerMachine(w, http.StatusConflict, wire.Problem{Code: fault.Of(err).Code(), Detail: faultText(err)})
			return
		}
		answerMachine(w, http.StatusOK, wire.UpgradedNode{ID: state.Node, From: Version, To: to})
	})
	return n.serveSocket(dir, mux)
}

// upgradeClosed makes a closed node restart into the installed version, unless that one is running. It returns it.
func (n *node) upgradeClosed(ctx context.Context) (to string, err error) {
	to, err = n.upgrades.installed.Version(ctx, Version)
	if err != nil {
		return "", fault.Wrap(fault.Conflict, "appliance.upgrade", "the installed version does not run: reinstall it", err)
	}
	if to == Version {
		return to, nil
	}
	err = n.mayTakeOver(ctx, to)
	if n.audit != nil { // an unprovisioned node has no audit log
		err = errors.Join(err, n.note(rights.UpgradeNode, onMachine(), err))
	}
	if err == nil {
		n.upgrades.ended.end()
	}
	return to, err
}
