package main

import (
	"crypto/sha256"
	"fmt"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/replaytest"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/recorder/capture"
)

// recording collects steps. It identifies states by their digests, so that a history that many tests share is stored once.
type recording struct {
	steps   []replaytest.Step
	states  map[[32]byte]recordedState
	entries map[entryID]bool
	samples samples
}

// recordedState is a state, and the number of the step that produces it.
type recordedState struct {
	db   *memdb.MemDB
	step int
}

type entryID struct {
	state   [32]byte
	index   uint64
	command string
}

func newRecording() *recording {
	return &recording{states: map[[32]byte]recordedState{}, entries: map[entryID]bool{}, samples: samples{}}
}

// add records a logged command at its cluster's protocol version, and at other versions at which it shows something new.
// A node never proposes a command before the version that it requires, so no step does, although tests do.
func (r *recording) add(source string, entry capture.Entry) error {
	id := entryID{sha256.Sum256(entry.Snapshot), entry.Index, string(entry.Command)}
	if r.entries[id] {
		return nil
	}
	r.entries[id] = true

	c, err := command.Decode(entry.Command)
	if err != nil {
		return nil // a node stops before it applies such an entry
	}
	required, err := command.RequiredVersion(c)
	if err != nil {
		return err
	}

	before, err := r.stateOf(source, id.state, entry.Snapshot)
	if err != nil || isUnreleased(before.db) {
		return err
	}

	step := replaytest.Step{Source: source, Command: entry.Command, Index: entry.Index}
	versions := r.samples.chooseVersions(step, c, before.db, required)
	versions[max(required, protocolVersion(before.db))] = true

	for step.Version = required; step.Version <= command.LatestVersion(); step.Version++ {
		if !versions[step.Version] {
			continue
		}
		if err := r.addCommand(step, before); err != nil {
			return fmt.Errorf("%T at protocol version %d: %w", c, step.Version, err)
		}
	}
	return nil
}

// stateOf returns the state in a snapshot. It records the snapshot if no step has produced that state, as happens after a
// fork or a direct edit.
func (r *recording) stateOf(source string, digest [32]byte, snapshot []byte) (recordedState, error) {
	if known, ok := r.states[digest]; ok {
		return known, nil
	}

	db, err := replaytest.Load(snapshot)
	if err != nil {
		return recordedState{}, err
	}
	return r.addStep(replaytest.Step{Source: source, Snapshot: snapshot}, db), nil
}

func (r *recording) addCommand(step replaytest.Step, before recordedState) error {
	result, err := step.Apply(before.db)
	if err != nil {
		return err
	}

	step.Back = len(r.steps) - before.step
	step.Outcome = result.Outcome
	r.addStep(step, result.State)
	return nil
}

// addStep records a step, unless its state is at a later protocol version, which the next release will define.
func (r *recording) addStep(step replaytest.Step, after *memdb.MemDB) recordedState {
	if isUnreleased(after) {
		return recordedState{db: after}
	}

	digest := state.NewView(after, step.Index).Digest()
	step.Digest = replaytest.ShortDigest(digest[:])
	r.states[digest] = recordedState{db: after, step: len(r.steps)}
	r.steps = append(r.steps, step)
	return r.states[digest]
}

func protocolVersion(db *memdb.MemDB) uint32 {
	return state.NewView(db, 0).Cluster().ProtocolVersion()
}

func isUnreleased(db *memdb.MemDB) bool { return protocolVersion(db) > command.LatestVersion() }
