package cluster

import (
	"errors"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestNoHeartbeatFastPath sends a heartbeat over a real network transport: it must wait in the queue of Raft's main
// goroutine even after a handler was set.
func TestNoHeartbeatFastPath(t *testing.T) {
	listen := func() *raft.NetworkTransport {
		trans, err := raft.NewTCPTransportWithLogger("127.0.0.1:0", nil, 1, time.Second, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = trans.Close() })
		return trans
	}
	receiver, sender := listen(), newRaftTransport(listen(), "leader")
	fast := make(chan raft.RPC, 1)
	wrapped := newRaftTransport(receiver, "node")
	wrapped.SetHeartbeatHandler(func(rpc raft.RPC) { // as NewRaft does
		fast <- rpc
		rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	})
	sent := make(chan error, 1)
	go func() {
		heartbeat := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("leader"), Addr: []byte("leader")}, Term: 7,
		}
		sent <- sender.AppendEntries("node", receiver.LocalAddr(), heartbeat, &raft.AppendEntriesResponse{})
	}()
	select {
	case <-fast:
		t.Fatal("the heartbeat took the fast path")
	case rpc := <-wrapped.Consumer():
		rpc.Respond(&raft.AppendEntriesResponse{Term: 7}, nil)
	case <-testContext(t).Done():
		t.Fatal("the heartbeat never came")
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

func TestNodeUsesTransportWrapper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mustOpen(t, testConfig(t, t.TempDir()))
		used := reflect.ValueOf(n.raft).Elem().FieldByName("trans").Elem().Type()
		if used != reflect.TypeFor[raftTransport]() {
			t.Fatalf("Raft has a %v", used)
		}
		if n.raft.ReloadableConfig().TrailingLogs != defaultTrailingLogs {
			t.Fatal("the configuration of Raft is not ours")
		}
		cfg := Config{}.raftConfig()
		if cfg.HeartbeatTimeout != electionTimeout || cfg.ElectionTimeout != electionTimeout || cfg.PreVoteDisabled ||
			cfg.LeaderLeaseTimeout != electionTimeout || cfg.CommitTimeout != 20*time.Millisecond || cfg.ProtocolVersion != 3 {
			t.Fatalf("Raft config: got %+v, want our timeouts, pre-vote and protocol 3", cfg)
		}
		if _, ok := any(n.trans).(raft.WithPreVote); !ok {
			t.Fatal("the wrapper hides pre-vote")
		}
	})
}

// TestNoPipelinedReplication checks that the wrapper disables pipelining on a transport that supports it.
func TestNoPipelinedReplication(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, memory := raft.NewInmemTransport("a")
	if _, err := memory.AppendEntriesPipeline("b", "b"); errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Fatal("the transport below has no pipeline: the test proves nothing")
	}
	if _, err := newRaftTransport(memory, "a").AppendEntriesPipeline("b", "b"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Fatalf("got %v, want raft.ErrPipelineReplicationNotSupported", err)
	}
}

func TestRaftLogGoesToSlog(t *testing.T) {
	var b strings.Builder
	l := Config{Log: slog.New(slog.NewTextHandler(&b, &slog.HandlerOptions{Level: slog.LevelInfo}))}.raftLog()
	l.Info("an election")
	l.Debug("a detail")
	l.With("peer", "a").Named("snapshot").Warn("slow", "took", 3)
	for range 3 { // as on a full disk
		l.Error("failed", "entries", hclog.Fmt("%d of %d", 1, 2))
	}
	got := b.String()
	for _, want := range []string{`level=INFO msg=slow peer=a took=3`, `level=ERROR msg=failed entries="1 of 2"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in %s", want, got)
		}
	}
	if strings.Count(got, "\n") != 2 {
		t.Errorf("levels are wrong: %s", got)
	}
}
