package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestRemovalsNeedNoNewSpace saves longer and shorter lists while no other file can be created.
func TestRemovalsNeedNoNewSpace(t *testing.T) {
	s := &Store{dir: t.TempDir()}
	path := filepath.Join(s.dir, removalsFile)
	if err := s.SaveRemovals(Removals{}); err != nil {
		t.Fatal(err)
	}
	reserved := fileSize(path)
	if err := os.Mkdir(path+newSuffix, 0o700); err != nil {
		t.Fatal(err)
	}

	for i, count := range []int{1, 64, 2} {
		want := Removals{Index: uint64(i + 1)}
		for id := range count {
			want.Members = append(want.Members, fmt.Sprintf("%040d", id))
		}

		if err := s.SaveRemovals(want); err != nil {
			t.Fatal(err)
		}

		got, err := ReadRemovals(s.dir)
		if err != nil || got.Index != want.Index || !slices.Equal(got.Members, want.Members) {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
		if size := fileSize(path); size != reserved {
			t.Errorf("%d members: the file has %d bytes, want the reserved %d", count, size, reserved)
		}
	}
}
