package hsm

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/miekg/pkcs11"

	"cryptoserve/hsm/profile"
)

// knownGenerations holds the master key generations above 1 that the next load looks up: those whose master key was in
// the HSM at the last load, usable or not, and those that are being added.
type knownGenerations struct {
	mu  sync.Mutex
	set map[uint32]bool
	// complete means that set was built by a load or for a new cluster, so the HSM need not be scanned.
	complete bool
}

func (k *knownGenerations) add(generation uint32) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.set == nil {
		k.set = map[uint32]bool{}
	}
	k.set[generation] = true
}

// update records the result of a load, which looked up the given generations.
func (k *knownGenerations) update(present map[uint32]bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.set == nil {
		k.set = map[uint32]bool{}
	}
	maps.Copy(k.set, present)
	maps.DeleteFunc(k.set, func(_ uint32, found bool) bool { return !found })
	k.complete = true
}

func (k *knownGenerations) list() (generations []uint32, complete bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.set)), k.complete
}

// KnownGenerations returns, in ascending order, the generations above 1 whose master key was in the HSM at the last
// load, including unusable ones. Store them and return them from Config.ExpectedGenerations after a restart. It does
// not call the HSM.
func (t *Token) KnownGenerations() []uint32 {
	generations, _ := t.known.list()
	return generations
}

// findLaterGenerations finds and verifies the master and wrapping keys of generation 2 and later. It skips a generation
// whose keys are incomplete or invalid, so that only the requests that need those keys fail.
//
// It looks up each candidate by label, and then the following numbers until one is absent, because a node that shares
// the HSM may have added generations.
func (t *Token) findLaterGenerations(s *session) (later map[uint32]*masterKeys, identities map[uint32]KCVs, err error) {
	queue, err := t.candidateGenerations(s)
	if err != nil {
		return nil, nil, err
	}
	highest := slices.Max(append(queue, 1))
	queue = append(queue, highest+1)
	present := map[uint32]bool{}
	for i := 0; i < len(queue); i++ {
		generation := queue[i]
		if _, done := present[generation]; done || generation < 2 {
			continue
		}
		keys, kcvs, err := t.findGeneration(s, generation)
		if class := classOf(err); class != classNone && class != classRequest {
			return nil, nil, err
		}
		if present[generation] = !lacksKey(err, LabelOf(LabelMaster, generation)); !present[generation] {
			continue
		}
		if generation > highest {
			queue = append(queue, generation+1)
		}
		if err != nil {
			t.cfg.Log.Warn("skipping unusable master key generation", "token", t.cfg.TokenLabel,
				"generation", generation, "cause", err.Error())
			continue
		}
		if later == nil {
			later, identities = map[uint32]*masterKeys{}, map[uint32]KCVs{}
		}
		later[generation], identities[generation] = keys, kcvs
	}
	t.known.update(present)
	return later, identities, nil
}

// candidateGenerations returns the generations that may be in the HSM. It scans the HSM only if neither an earlier load
// nor the configuration says which generations to expect.
func (t *Token) candidateGenerations(s *session) ([]uint32, error) {
	generations, complete := t.known.list()
	if t.cfg.ExpectedGenerations != nil {
		expected, ok := t.cfg.ExpectedGenerations()
		generations, complete = append(generations, expected...), complete || ok
	}
	if complete {
		return generations, nil
	}
	scanned, err := t.scanGenerations(s)
	return append(generations, scanned...), err
}

// scanGenerations returns each generation whose master key is in the HSM. Generation numbers have gaps and PKCS#11
// cannot search by prefix, so it reads the label of every secret key in the partition.
func (t *Token) scanGenerations(s *session) (list []uint32, err error) {
	found, err := t.module.Find(s.handle, []*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_SECRET_KEY)})
	if err != nil {
		return nil, err
	}
	for _, h := range found {
		label, err := readAttribute(t.module, s, h, pkcs11.CKA_LABEL)
		if class := classOf(err); err != nil && class != classRequest && class != classObject {
			return nil, err
		}
		number, is := strings.CutPrefix(string(label), profile.MasterPrefix)
		if generation, err := strconv.ParseUint(number, 10, 32); is && err == nil {
			list = append(list, uint32(generation))
		}
	}
	return list, nil
}

// absentError is the cause of a failed lookup that found no object with the label. It wraps ErrNotProvisioned.
type absentError struct{ label string }

func (absentError) Error() string { return ErrNotProvisioned.Error() }
func (absentError) Unwrap() error { return ErrNotProvisioned }

// lacksKey reports whether err says that no object has the label.
func lacksKey(err error, label string) bool { return errors.Is(err, absentError{label}) }
