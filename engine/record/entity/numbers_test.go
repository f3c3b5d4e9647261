package entity

import (
	"math"
	"slices"
	"testing"
)

func TestNumbers(t *testing.T) {
	const top = math.MaxUint32
	set := Numbers{{5, 7}}.With(NumberRange{top, top}, NumberRange{1, 2}, NumberRange{8, 9}, NumberRange{6, 6})
	if want := (Numbers{{1, 2}, {5, 9}, {top, top}}); !slices.Equal(set, want) {
		t.Fatalf("the union is %v, want %v", set, want)
	}
	for n, want := range map[uint32]bool{0: false, 1: true, 2: true, 3: false, 5: true, 9: true, 10: false, top: true} {
		if set.Contains(n) != want {
			t.Errorf("Contains(%d) = %t, want %t", n, !want, want)
		}
	}
	if got, want := set.Without([]uint32{1, 3, 6, 7, 9, top}), (Numbers{{2, 2}, {5, 5}, {8, 8}}); !slices.Equal(got, want) {
		t.Errorf("the difference is %v, want %v", got, want)
	}
}
