package appliance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	// sinkSilent is how long a collector may take nothing, and sinkLate how old a record may be that it lacks, until a person is told.
	sinkSilent = 2 * time.Minute
	sinkLate   = 15 * time.Minute
)

// startSinks has the audit log sent to its collectors from now until it is closed, also while the node is sealed. A collector that is not there
// is no reason not to serve.
func (n *node) startSinks() error {
	if len(n.cfg.Audit.Sinks) == 0 || n.sinks != nil {
		return nil
	}
	dir := n.cfg.Dir().Path("audit-sinks")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("the folder for what collectors have of the audit log: %w", err)
	}
	for i := range n.cfg.Audit.Sinks {
		c := &n.cfg.Audit.Sinks[i]
		format, err := sink.ParseFormat(c.Format)
		if err != nil {
			return err
		}
		n.sinks = append(n.sinks, sink.New(sink.Config{
			Name: c.Name, Log: n.audit, Node: n.identity.NodeID, Target: c.Target(), Format: format,
			Cursor: filepath.Join(dir, c.Name), Store: atomicfile.Replace, Notices: n.log.With("part", "audit-sink"),
		}))
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.sinks.Run(ctx) })
	n.onClose(closer(func() error {
		stop()
		running.Wait()
		return nil
	}))
	return nil
}

// sinkTroubles says which collectors are behind, and which will never have some records.
func sinkTroubles(sinks []sink.Status, now time.Time) (list []*fleet.Trouble) {
	for i := range sinks {
		s := &sinks[i]
		silent := !s.Failing.IsZero() && now.Sub(s.Failing) > sinkSilent
		if silent || !s.Oldest.IsZero() && now.Sub(s.Oldest) > sinkLate {
			t := &fleet.Trouble{
				Code: "audit-sink-behind", Detail: fmt.Sprintf("The audit sink %s is %d records behind", s.Name, s.Waiting),
				NextStep: "Look at the collector and the way to it; the node's log says what went wrong. The records wait in the audit log.",
			}
			if !s.Oldest.IsZero() {
				t.Detail += ", the oldest of " + minute(s.Oldest)
			}
			if silent {
				t.Detail += "; its collector has taken nothing since " + minute(s.Failing)
			}
			t.Detail += "."
			list = append(list, t)
		}
		if s.Lost.Records > 0 {
			list = append(list, &fleet.Trouble{
				Code: "audit-sink-gap", Detail: fmt.Sprintf("%d audit records, from %d to %d, were removed before the sink %s had sent them.",
					s.Lost.Records, s.Lost.First, s.Lost.Last, s.Name),
				NextStep: "If the collector must have them, send them from a copy of the audit log. A restart of the node ends this notice.",
			})
		}
		if s.Refused.Records > 0 {
			list = append(list, &fleet.Trouble{
				Code: "audit-sink-gap", Detail: fmt.Sprintf("The collector of the sink %s refused %d audit records, from %d to %d, and has only their numbers and hashes.",
					s.Name, s.Refused.Records, s.Refused.First, s.Refused.Last),
				NextStep: "The node's log says what it answered: often it must take larger records, up to 300 KB. 'cryptoserved audit print' shows the records. " +
					"A restart of the node ends this notice.",
			})
		}
	}
	return list
}
