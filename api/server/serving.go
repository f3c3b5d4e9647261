package server

import (
	"errors"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/usecase"
)

// errStandby has the kind that makes clients try another node.
var errStandby = fault.New(fault.StaleReplica, "api.standby",
	"this node is a standby and serves no requests; use a node of the primary site")

var errSealed = fault.New(fault.Unavailable, "api.sealed", "this node is sealed; use another node")

var errAuditStalled = fault.New(fault.AuditUnavailable, "api.audit",
	"this node's audit disk has stalled, so it rejects all requests; retry, or use another node")

func (s *Server) isStandby() bool { return s.config.Standby != nil && s.config.Standby() }

// checkServing returns an error if the node must not start an audited request.
func (s *Server) checkServing(call *usecase.Call) error {
	select {
	case <-s.config.Sealing:
		return errSealed
	default:
	}

	if s.isStandby() {
		return errStandby
	}
	if s.config.Stopped != nil {
		if err := s.config.Stopped(); err != nil {
			return err
		}
	}
	if s.auditStall() > 0 {
		return errAuditStalled
	}

	if call.Recheck != nil {
		return call.Recheck(false)
	}
	return nil
}

// auditStall returns Config.AuditStalled's result.
func (s *Server) auditStall() time.Duration {
	if s.config.AuditStalled == nil {
		return 0
	}
	return s.config.AuditStalled()
}

// needsQuorum reports whether err means that a lease, a barrier or a commit could not be obtained.
func needsQuorum(err error) bool {
	kind := fault.Of(err)
	return kind == fault.StaleReplica || kind == fault.NotLeader || kind == fault.LedgerUnavailable
}

// releasesClient reports whether an HTTP connection closes after its request was rejected with err. A load balancer
// that passes TLS through can move only new connections to another node.
func (s *Server) releasesClient(err error) bool {
	// A partitioned node is ready until its lease expires, but its barriers already fail.
	return needsQuorum(err) || s.config.Ready() != nil
}

// nameCause puts the state of the data disk in front of an error that would blame only the quorum.
func (s *Server) nameCause(err error) error {
	symptom, ok := errors.AsType[*fault.Error](err)
	if !ok || !needsQuorum(err) || s.config.DiskProblem == nil {
		return err
	}

	cause := s.config.DiskProblem()
	if cause == "" {
		return err
	}

	explained := *symptom
	explained.Detail = cause + ": " + symptom.Detail
	return &explained
}
