package archive

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/fstest"

	"cryptoserve/engine/audit"
)

func TestConfirmRewritesLostFiles(t *testing.T) {
	s := newSite(t)
	check(t, errors.Join(s.add(3), s.add(6)))
	intact := s.store.files
	for _, lost := range [][]uint64{nil, {1}, {3}, {6}, {1, 3, 4, 6}} {
		s.store.files = maps.Clone(intact)
		for _, first := range lost {
			delete(s.store.files, testLog.partName(first))
		}
		check(t, s.Confirm(t.Context(), audit.Span{First: 1, Last: 4}))
		check(t, s.Confirm(t.Context(), audit.Span{First: 5, Last: 7}))
		s.expectArchived()
	}

	delete(s.store.files, testLog.partName(1))
	s.store.failure = errors.New("denied")
	if err := s.Confirm(t.Context(), audit.Span{First: 1, Last: 4}); !errors.Is(err, s.store.failure) {
		t.Errorf("a failed upload counts as archived: %v", err)
	}
}

func TestConfirmRejectsDamagedFiles(t *testing.T) {
	s, fork := newSite(t), newSite(t)
	check(t, errors.Join(s.add(6), fork.add(6)))
	name, span := testLog.partName(3), audit.Span{First: 2, Last: 4}
	p, err := readPart(t.Context(), s.store, name)
	check(t, err)
	p.lines = p.lines[:strings.IndexByte(string(p.lines), '\n')+1]
	shortened, err := p.encode()
	check(t, err)
	for what, data := range map[string][]byte{
		"empty": nil, "truncated": s.store.files[name].Data[:99], "shortened": shortened,
		"forked": fork.store.files[name].Data, "misplaced": s.store.files[testLog.partName(1)].Data,
	} {
		s.store.files[name] = &fstest.MapFile{Data: data}
		if err := s.Confirm(t.Context(), span); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: got %v, want an error that names %s", what, err, name)
		}
	}
	delete(s.store.files, name)
	check(t, s.Confirm(t.Context(), span))
	s.expectArchived()
}

func TestSyncReadsTheNewestFileBack(t *testing.T) {
	s := newSite(t)
	check(t, s.add(2))
	s.store.files[testLog.partName(1)].Data = nil
	if err := s.add(1); !errors.Is(err, errDamaged) {
		t.Errorf("got %v, want errDamaged", err)
	}
}
