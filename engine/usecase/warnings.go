package usecase

import "slices"

// MergeWarnings appends the warnings that are not in the list yet.
func MergeWarnings(warnings, more []string) []string {
	if len(more) == 0 {
		return warnings
	}
	out := slices.Clip(warnings)
	for _, w := range more {
		if !slices.Contains(out, w) {
			out = append(out, w)
		}
	}
	return out
}
