package hsmops

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"cryptoserve/engine/sys/atomicfile"
)

// generationsFile lists the master key generations that a starting node looks up in its HSM. The replicated state
// cannot supply them, because it may be encrypted under any of them. The file is a cache: without it, the node reads
// the label of every secret key in the HSM. It is stored in the Raft directory, so it is deleted with the state.
const generationsFile = "generations.json"

func (m *Manager) generationsPath() string { return filepath.Join(m.dir.RaftDir(), generationsFile) }

// expectedGenerations is the callback for hsm.Config.ExpectedGenerations.
func (m *Manager) expectedGenerations() (generations []uint32, ok bool) {
	c := m.cluster()
	if c == nil {
		text, err := os.ReadFile(m.generationsPath())
		if err != nil || json.Unmarshal(text, &generations) != nil {
			return nil, false
		}
		return generations, true
	}
	for _, key := range c.View().MasterKeys() {
		if key.Generation > 1 && key.RetiredAt == 0 {
			generations = append(generations, key.Generation)
		}
	}
	return generations, false // the HSM may also hold generations that the state does not list
}

// SaveGenerations records the master key generations for the next start, if they have changed. It must succeed before
// the replicated state is encrypted under a new generation. The state must be open, and calls must not be concurrent.
func (m *Manager) SaveGenerations() error {
	expected, _ := m.expectedGenerations()
	generations := append(append([]uint32{}, expected...), m.token.KnownGenerations()...)
	slices.Sort(generations)
	generations = slices.Compact(generations)
	if m.savedGenerations != nil && slices.Equal(generations, m.savedGenerations) {
		return nil
	}
	text, err := json.Marshal(generations)
	if err == nil {
		err = atomicfile.Replace(m.generationsPath(), text)
	}
	if err == nil {
		m.savedGenerations = generations
	}
	return err
}

// ForgetGenerations makes the next start scan the HSM for master key generations. Call it if the replicated state
// cannot be opened, since an earlier release may have added a generation without recording it.
func (m *Manager) ForgetGenerations() error {
	err := atomicfile.Remove(m.generationsPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		m.log.Info("discarded cached list of master key generations; the next attempt searches the whole HSM")
	}
	return err
}
