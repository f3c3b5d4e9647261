package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/cluster"
	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// blockedPoll is how often a starting node without a runtime directory checks whether its quorum is blocked.
const blockedPoll = 100 * time.Millisecond

// shellSafe matches a word that needs no quoting.
var shellSafe = regexp.MustCompile(`^[\w/.+-]+$`)

// votelessNextStep tells the operator what to do about a node that has no vote yet. socket is the path of its local
// socket, empty if it has none.
func votelessNextStep(status cluster.Status, socket string) string {
	switch {
	case status.Blocked != nil && socket != "":
		command, risk := "cryptoserve cluster resume", " Nothing is lost unless a node was restored from an older copy."
		if socket != wire.NodeSocket {
			if !shellSafe.MatchString(socket) {
				socket = strconv.Quote(socket)
			}
			command += " --socket " + socket
		}
		if status.Blocked.RolledBack {
			command, risk = command+" --accept-data-loss", " Writes that only the stopped nodes have are then lost."
		}
		return "Start the stopped nodes. If that is not possible, run '" + command + "' on this node's host, " +
			"as root or the service account." + risk
	case status.Waits:
		return "Start the stopped nodes. If a quorum cannot be restored, follow bad-days/most-nodes-gone.md."
	default:
		return "Wait for the node to catch up. If this persists, run 'cryptoserve status' on the other nodes."
	}
}

// serveResume handles 'cryptoserve cluster resume'. Access to the local socket authenticates the caller: without a
// quorum the node cannot tell whether a session has been revoked.
func (n *node) serveResume(w http.ResponseWriter, r *http.Request) {
	var in wire.ResumeRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, machineBytes)).Decode(&in); err != nil {
		answerMachine(w, http.StatusBadRequest, wire.Problem{Code: fault.Malformed.Code(), Detail: "invalid request"})
		return
	}
	resumed, err := n.cluster.Resume(r.Context(), in.AcceptDataLoss, func() error {
		return n.noteResume(onMachine(), in.AcceptDataLoss)
	})
	if err == nil {
		answerMachine(w, http.StatusOK, wire.ResumeResponse{Nodes: resumed})
		return
	}
	n.log.Warn("the cluster was not resumed", "error", errors.Join(err, n.note(rights.ResumeCluster, onMachine(), err)))
	status, detail := http.StatusConflict, err.Error() // the caller may read the node's log anyway
	if f, ok := errors.AsType[*fault.Error](err); ok {
		detail = f.Detail
	}
	if fault.Of(err).Retryable() {
		status = http.StatusServiceUnavailable
	}
	answerMachine(w, status, wire.Problem{Code: fault.Of(err).Code(), Detail: detail})
}

// resumedBy audits that another member is resuming this node.
func (n *node) resumedBy(from string, acceptLoss bool) error {
	member, _ := n.members.find(from)
	return n.noteResume(audit.Record{Kind: rights.KindAppliance.String(), Source: member.Address}, acceptLoss)
}

func (n *node) noteResume(record audit.Record, acceptLoss bool) error {
	if acceptLoss {
		record.Cause = "forced"
	}
	return n.note(rights.ResumeCluster, record, nil)
}

// serveMachineIfBlocked gives a node without a runtime directory a local socket as soon as its quorum is blocked. The
// socket is in a private temporary directory, so its path is short and can be shown in the public status.
func (n *node) serveMachineIfBlocked() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		for status := n.cluster.Status(); status.Blocked == nil; status = n.cluster.Status() {
			if status.Voteless == "" { // the guard only runs at startup
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(blockedPoll):
			}
		}
		dir, err := os.MkdirTemp("", "cryptoserve-")
		if err != nil { // such as a read-only container
			dir, err = os.MkdirTemp(n.cfg.DataDir, "run-")
		}
		if err != nil {
			n.log.Error("'cryptoserve cluster resume' is unavailable: set RUNTIME_DIRECTORY and restart", "error", err)
			return
		}
		defer func() { _ = os.Remove(dir) }() // an empty directory does no harm
		defer n.serveMachineIn(dir)()
		<-ctx.Done()
	})
	return func() {
		cancel()
		serving.Wait()
	}
}
