package notary

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
)

// TestProblemIsLoggedOnce: on a full disk the cluster refuses a checkpoint for two reasons in turn, each second.
func TestProblemIsLoggedOnce(t *testing.T) {
	n := newCluster(t, "a").nodes["a"]
	var said strings.Builder
	n.Logger = slog.New(slog.NewTextHandler(&said, nil))
	for range 3 {
		n.report("the cluster", errors.New("no space left"))
		n.report("the cluster", errors.New("not the leader"))
	}
	if got := strings.Count(said.String(), "\n"); got != 2 {
		t.Errorf("%d lines for two reasons:\n%s", got, said.String())
	}
	n.report("the cluster", nil)
	n.report("the cluster", errors.New("no space left"))
	if got := strings.Count(said.String(), "\n"); got != 3 {
		t.Errorf("%d lines: one that begins again is news:\n%s", got, said.String())
	}
}

// TestFirstRoundBeforeReplay checks a restarted node that signs before its replicated state knows the log's keys.
func TestFirstRoundBeforeReplay(t *testing.T) {
	n := newCluster(t, "a").nodes["a"]
	var logged strings.Builder
	n.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	n.Record = func(context.Context, *Signed) error { return nil }
	n.append(t, 1)
	check(t, n.round(t.Context()))
	if n.missing != 0 || logged.Len() > 0 {
		t.Errorf("%d cosignatures are missing; log:\n%s", n.missing, logged.String())
	}
}
