package replaytest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/testenv"
)

const recordingPath = "../testdata/replay-v%d.zst"

const advice = `Nodes would diverge during a rolling upgrade. Restore the released behavior, and let the change take effect only at
the open protocol version; see "Versions" in cluster/DESIGN.md. Do not replace the recording.`

// TestReleasedCommandsKeepTheirResults replays every recording. TestRecordingsAreFrozen in package state checks that none
// is missing or changed. A quick run replays only the newest, which also covers the earlier protocol versions.
func TestReleasedCommandsKeepTheirResults(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)

	versions := recordedVersions(t)
	if testenv.Quick() {
		versions = []uint32{slices.Max(versions)}
	}

	for _, released := range versions {
		file := fmt.Sprintf(recordingPath, released)
		t.Run(filepath.Base(file), func(t *testing.T) {
			steps := readFile(t, file)
			replay(t, steps)
			checkComplete(t, steps, released)
		})
	}
}

// recordedVersions returns the protocol version of each release that has a recording.
func recordedVersions(t *testing.T) []uint32 {
	t.Helper()
	files, err := filepath.Glob("../testdata/replay-v*.zst")
	if err != nil || len(files) == 0 {
		t.Fatalf("got no recordings (error: %v), want at least one", err)
	}

	versions := make([]uint32, len(files))
	for i, file := range files {
		if _, err := fmt.Sscanf(file, recordingPath, &versions[i]); err != nil {
			t.Fatal(err)
		}
	}
	return versions
}

func readFile(t *testing.T, name string) []Step {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	steps, err := Read(file)
	if err != nil {
		t.Fatal(err)
	}
	return steps
}

// replay stops at the first difference, because later steps build on its state.
func replay(t *testing.T, steps []Step) {
	t.Helper()
	lastUse := make([]int, len(steps))
	for i, step := range steps {
		lastUse[i-step.Back] = i
	}

	states := map[int]*memdb.MemDB{}
	for i, step := range steps {
		base := i - step.Back
		after, err := replayStep(step, states[base])
		if err != nil {
			t.Fatalf("step %d, recorded from %s: %s\n%v\n%s", i, step.Source, describeStep(step), err, advice)
		}

		if lastUse[i] > i {
			states[i] = after
		}
		if lastUse[base] == i {
			delete(states, base)
		}
	}
}

// replayStep returns the state after a step, or an error that describes how the result differs from the recorded one.
func replayStep(step Step, before *memdb.MemDB) (*memdb.MemDB, error) {
	var got Result
	var err error
	if step.Command == nil {
		got.State, err = Load(step.Snapshot)
	} else {
		got, err = step.Apply(before)
	}
	if err != nil {
		return nil, err
	}

	if got.Outcome != step.Outcome {
		return nil, fmt.Errorf("got outcome %+v, want %+v", got.Outcome, step.Outcome)
	}

	digest := state.NewView(got.State, step.Index).Digest()
	if short := ShortDigest(digest[:]); short != step.Digest {
		return nil, fmt.Errorf("got state digest %x, want %x, after %s", short, step.Digest, describeChanges(got.Changes))
	}
	return got.State, nil
}

// checkComplete checks that a recording covers all protocol versions and command types of its release, and no later version.
func checkComplete(t *testing.T, steps []Step, released uint32) {
	t.Helper()
	acceptedAt := map[uint32]int{}
	acceptedKinds := map[reflect.Type]bool{}
	for i, step := range steps {
		if step.Version > released {
			t.Fatalf("step %d has protocol version %d, want at most %d", i, step.Version, released)
		}
		if step.Command == nil || step.Outcome.Refused != 0 {
			continue
		}

		c, err := command.Decode(step.Command)
		if err != nil {
			t.Fatal(err)
		}
		acceptedAt[step.Version]++
		acceptedKinds[reflect.TypeOf(c)] = true
	}
	t.Logf("%d steps; accepted commands by protocol version: %v", len(steps), acceptedAt)

	for version := uint32(1); version <= released; version++ {
		if acceptedAt[version] == 0 {
			t.Errorf("the recording has no accepted command at protocol version %d", version)
		}
	}
	for _, kind := range command.Kinds() {
		if command.KindVersion(kind) <= released && !acceptedKinds[kind] {
			t.Errorf("the recording has no accepted %s; a new command type must require the open protocol version", kind.Name())
		}
	}
}

func describeStep(step Step) string {
	if step.Command == nil {
		return "loading a snapshot"
	}

	c, err := command.Decode(step.Command)
	if err != nil {
		return fmt.Sprintf("command %x at protocol version %d", step.Command, step.Version)
	}
	inner, _ := state.Innermost(c)
	return fmt.Sprintf("%T at protocol version %d\n%s", inner, step.Version, abridged(inner))
}

func describeChanges(changes memdb.Changes) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d writes", len(changes))
	for _, change := range changes {
		fmt.Fprintf(&text, "\n%s:\n  old %s\n  new %s", change.Table, abridged(change.Before), abridged(change.After))
	}
	return text.String()
}

func abridged(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		text = fmt.Appendf(nil, "%+v", value)
	}
	return fmt.Sprintf("%.1500s", text)
}
