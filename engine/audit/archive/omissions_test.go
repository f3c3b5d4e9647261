package archive

import (
	"context"
	"errors"
	"maps"
	"testing"

	"cryptoserve/engine/audit"
)

// marked is a Store with delete markers.
type marked struct {
	*memory
	names []string
	err   error
}

func (m marked) Hidden(context.Context) ([]string, error) { return m.names, m.err }

func TestDeleteMarkersAreReported(t *testing.T) {
	s := newSite(t)
	check(t, errors.Join(s.add(4), s.add(2)))
	hide := func(names ...string) Store {
		m := marked{memory: &memory{files: maps.Clone(s.store.files)}, names: names}
		for _, name := range names {
			delete(m.files, name)
		}
		return m
	}
	first, second, last := testLog.partName(1), testLog.partName(3), testLog.partName(5)
	s.expect(hide(last), Check{}, audit.Incomplete, "not proven: delete markers hide 1 of")
	s.expect(hide(first, second, last), Check{}, audit.Incomplete, "not proven: delete markers hide 3 of")
	s.expect(hide(logID{"bank", "b", 1}.partName(1)), Check{}, audit.Incomplete, "not proven: delete markers")
	s.expect(hide(last), Check{To: hour(4)}, audit.Verified, "note: delete markers")
	s.expect(hide(first), Check{From: hour(4)}, audit.Verified, "note: delete markers")
	s.expect(hide("notes.txt"), Check{}, audit.Verified, "note: delete markers")
	s.expect(marked{s.store, nil, errors.New("denied")}, Check{}, audit.Verified, "note: could not look for")
}

func TestMembersThatThePolicyLacksAreReported(t *testing.T) {
	const lacks = "b: the archive names this member, but the trust policy lacks it"
	s, other := newSite(t), newSite(t)
	other.notary.Node = "b"
	check(t, errors.Join(s.add(2), other.add(1)))
	name := testLog.partName(1)
	intact := s.store.files[name].Data
	p, err := readPart(t.Context(), s.store, name)
	check(t, err)
	p.Policy = "log " + other.notary.Newest().Keys[0] + "\n" + p.Policy
	s.store.files[name].Data, err = p.encode()
	check(t, err)
	s.expect(s.store, Check{}, audit.Incomplete, lacks)

	s.store.files[name].Data = intact // unlike the archived policy, a heartbeat cannot be edited
	check(t, errors.Join(s.Log.Heartbeat(t.Context(), audit.HeartbeatInterval, []string{"a", "b"}), s.add(0)))
	s.expect(s.store, Check{}, audit.Incomplete, lacks)
	s.expect(s.store, Check{To: hour(2)}, audit.Verified, "")
}

func TestUncosignedHeartbeatsAreNotArchived(t *testing.T) {
	s := newSite(t)
	check(t, s.add(2))
	archived := s.Writer
	s.Writer = &Writer{Log: s.Log, Store: &memory{files: maps.Clone(s.store.files)}}
	check(t, s.Log.Heartbeat(t.Context(), audit.HeartbeatStop, nil))
	for records := range 2 {
		check(t, s.add(records))
		check(t, archived.SyncUncosigned(t.Context(), s.notary, s.notary.Newest(), s.policy))
		if got := archived.Uploaded(audit.Span{First: 1, Last: 3}); got != (records > 0) {
			t.Errorf("with %d other records, the heartbeat was uploaded: %t", records, got)
		}
	}
}
