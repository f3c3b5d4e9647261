package entity

import (
	"cmp"
	"slices"
)

// Numbers is a set of version numbers. Its ranges are sorted and do not touch. The methods do not modify it.
type Numbers []NumberRange

// NumberRange holds the numbers from First to Last, both included.
type NumberRange struct {
	First uint32 `cbor:"1,keyasint"`
	Last  uint32 `cbor:"2,keyasint"`
}

// Contains reports whether n is in the set.
func (s Numbers) Contains(n uint32) bool {
	i, _ := slices.BinarySearchFunc(s, n, func(r NumberRange, n uint32) int { return cmp.Compare(r.Last, n) })
	return i < len(s) && s[i].First <= n
}

// With returns the union of the set and the given ranges.
func (s Numbers) With(more ...NumberRange) (union Numbers) {
	byFirst := func(a, b NumberRange) int { return cmp.Compare(a.First, b.First) }
	for _, r := range slices.SortedFunc(slices.Values(slices.Concat(s, more)), byFirst) {
		if last := len(union) - 1; last >= 0 && uint64(r.First) <= uint64(union[last].Last)+1 {
			union[last].Last = max(union[last].Last, r.Last)
		} else {
			union = append(union, r)
		}
	}
	return union
}

// Without returns the set without the given numbers, which must be sorted.
func (s Numbers) Without(numbers []uint32) (rest Numbers) {
	for _, r := range s {
		next := uint64(r.First)
		for ; len(numbers) > 0 && numbers[0] <= r.Last; numbers = numbers[1:] {
			if uint64(numbers[0]) > next {
				rest = append(rest, NumberRange{uint32(next), numbers[0] - 1}) //nolint:gosec // less than a uint32
			}
			next = max(next, uint64(numbers[0])+1)
		}
		if next <= uint64(r.Last) {
			rest = append(rest, NumberRange{uint32(next), r.Last}) //nolint:gosec // no greater than a uint32
		}
	}
	return rest
}
