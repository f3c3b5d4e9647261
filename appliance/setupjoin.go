package appliance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"time"

	"cryptoserve/api/join"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

// joinAnswer is how long a call waits for news of a join.
const joinAnswer = 5 * time.Second

// joinRun is a join that was asked for over the API of a node without keys.
type joinRun struct {
	code string

	mu       sync.Mutex
	progress wire.JoinProgress
	err      error
	told     bool          // err, to whoever asked
	news     chan struct{} // closed at the next change
}

func (r *joinRun) change(state string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.State, r.err = state, err
	close(r.news)
	r.news = make(chan struct{})
}

func (r *joinRun) now() (wire.JoinProgress, <-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told = r.err != nil
	return r.progress, r.news, r.err
}

// runs reports whether the join has not failed yet, and whether nobody knows yet that it has.
func (r *joinRun) runs() (runs, untold bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err == nil, r.err != nil && !r.told
}

// JoinCluster implements api.Setup.
func (s *setup) JoinCluster(ctx context.Context, in *wire.JoinCluster) (wire.JoinProgress, error) {
	run, err := s.joinFor(ctx, in)
	if err != nil {
		return wire.JoinProgress{}, err
	}
	progress, news, err := run.now()
	if err == nil && progress.State == wire.JoinAsking {
		select {
		case <-news:
		case <-time.After(joinAnswer):
		case <-ctx.Done():
		}
		progress, _, err = run.now()
	}
	if err != nil {
		return progress, told(err, s.cfg.DataDir)
	}
	return progress, nil
}

// joinFor returns the join with an invitation that runs, or begins it.
func (s *setup) joinFor(ctx context.Context, in *wire.JoinCluster) (*joinRun, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.join != nil {
		runs, untold := s.join.runs()
		switch {
		case s.join.code == in.Code && (runs || untold):
			return s.join, nil
		case runs && !s.confirmed:
			return nil, fault.New(fault.Conflict, "setup.join", "the node joins with another invitation: restart it to give that up")
		}
	}
	if s.confirmed || s.made != nil {
		return nil, fault.New(fault.Conflict, "setup.join", "a first run has made a cluster here")
	}
	t := &trial{}
	if in.Version != firstRunVersion {
		t.problem("version", "must be 1")
	}
	cfg, settings, err := s.cfg.MergeSettings(in.Config)
	if err != nil {
		t.problem("config", err.Error())
	} else {
		s.trySettings(ctx, t, &cfg, in.Config)
	}
	if err == nil && cfg.Cluster.Listen == "" {
		t.problem("config.cluster.listen", "is needed: the other nodes could not reach this one")
	}
	if err := t.err(); err != nil {
		return nil, err
	}
	run := &joinRun{code: in.Code, progress: wire.JoinProgress{State: wire.JoinAsking}, news: make(chan struct{})}
	s.join = run
	s.joins.Go(func() {
		n := &node{cfg: cfg, log: s.node.log, settings: settings, asked: func(join, fingerprint string) {
			run.mu.Lock()
			run.progress.Join, run.progress.Fingerprint = join, fingerprint
			run.mu.Unlock()
			run.change(wire.JoinWaiting, nil)
		}}
		err := n.joinOnce(s.ctx, directory.JoinMethod(cmp.Or(in.Method, string(directory.JoinWrap))), in.Code)
		if err = errors.Join(err, n.Close()); err == nil {
			err = s.openJoined(cfg, settings)
		}
		if err != nil {
			s.node.log.Error("the node has not joined", "error", err)
			run.change(wire.JoinAsking, err)
			return
		}
		s.leave()
		run.change(wire.JoinJoined, nil)
	})
	return run, nil
}

// joinOnce joins, unless an earlier try has joined and the node only did not open then.
func (n *node) joinOnce(ctx context.Context, method directory.JoinMethod, code string) error {
	id, err := n.cfg.Dir().ReadIdentity()
	if errors.Is(err, datadir.ErrUnprovisioned) {
		return n.join(ctx, method, code, io.Discard)
	}
	if err != nil {
		return err
	}
	if invitation, err := join.ParseCode(code); err != nil || invitation.ClusterID != id.ClusterID {
		return fmt.Errorf("this node has joined %s already: restart it, and it opens", id.ClusterID)
	}
	err = os.Remove(n.cfg.Dir().Path(joinFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// openJoined opens the node that has joined, with the settings of the last answers.
func (s *setup) openJoined(cfg Config, settings json.RawMessage) (err error) {
	n := &node{cfg: cfg, log: s.node.log}
	if n.identity, err = cfg.Dir().ReadIdentity(); err == nil {
		n.identity.Settings = settings
		err = n.open(s.ctx)
	}
	if err == nil {
		err = cfg.Dir().WriteIdentity(n.identity)
	}
	if err != nil {
		return fault.Wrap(fault.Conflict, "setup.join", "the node has joined the cluster, but does not open: "+host.WithAdvice(err, cfg.DataDir).Error()+
			". Run the same command again, or restart the node", errors.Join(err, n.Close()))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.made, s.confirmed = n, true
	return nil
}
