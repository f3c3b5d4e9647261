// Package capture logs the commands that a test applies, each with the state before it. tools/dev/record-commands.sh
// makes state.Apply call it in a temporary copy of a release.
package capture

import (
	"crypto/sha256"
	"encoding/gob"
	"fmt"
	"os"
	"sync"

	"cryptoserve/engine/record/command"
)

// Tests of limits repeat a command thousands of times. In a state with more than smallState records, only the first
// command of each type and outcome is logged, and none beyond largeState.
const (
	smallState = 400
	largeState = 12_000
)

// Entry is one call of state.Apply. A log is a gob stream of entries.
type Entry struct {
	Snapshot []byte
	Index    uint64
	Command  []byte
}

// View is the part of state.View that this package needs. Importing package state would create a cycle.
type View interface {
	Size() int
	EncodeItems(yield func(encoded []byte) error) error
}

var (
	path = os.Getenv("CAPTURE_FILE")

	mu      sync.Mutex
	encoder *gob.Encoder
	seen    = map[string]bool{}
)

// Log adds a command to the file that CAPTURE_FILE names, if it is set. It panics if it cannot write the file.
func Log(before View, index uint64, c command.Command, outcome command.Outcome) {
	if path == "" || before.Size() > largeState {
		return
	}

	mu.Lock()
	defer mu.Unlock()
	if before.Size() > smallState && !firstTime(fmt.Sprintf("%T %s", c, outcome.Detail)) {
		return
	}

	entry, err := newEntry(before, index, c)
	if err != nil {
		return // the test has damaged the command or the state on purpose
	}
	if !firstTime(fmt.Sprintf("%x %d %s", sha256.Sum256(entry.Snapshot), index, entry.Command)) {
		return
	}

	if err := write(entry); err != nil {
		panic(err)
	}
}

func firstTime(key string) bool {
	first := !seen[key]
	seen[key] = true
	return first
}

func newEntry(before View, index uint64, c command.Command) (Entry, error) {
	encoded, err := command.Encode(c)
	if err != nil {
		return Entry{}, err
	}

	entry := Entry{Index: index, Command: encoded}
	err = before.EncodeItems(func(item []byte) error {
		entry.Snapshot = append(entry.Snapshot, item...)
		return nil
	})
	return entry, err
}

// write is unbuffered, because the file stays open until the test process exits.
func write(entry Entry) error {
	if encoder == nil {
		file, err := os.Create(path)
		if err != nil {
			return err
		}
		encoder = gob.NewEncoder(file)
	}
	return encoder.Encode(entry)
}
