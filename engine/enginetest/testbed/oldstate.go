package testbed

import (
	"os"

	"cryptoserve/cluster"
	"cryptoserve/engine/record/command"
)

// StartFromLog replaces the node's Raft log with the given commands, as an old release would have written them, and
// restarts the engine.
func (w *Fixture) StartFromLog(commands ...command.Command) {
	w.T.Helper()
	w.whileStopped(func(c cluster.Config) error { return os.RemoveAll(c.Dir) })

	for _, c := range commands {
		w.Propose(c)
	}
	w.Restart()
}
