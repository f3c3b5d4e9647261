package entity

import (
	"strconv"
	"testing"
)

func TestNextRestore(t *testing.T) {
	t.Parallel()
	after := func(restores int) (ids []string) {
		for i := max(0, restores-MaxAncestors); i < restores; i++ {
			ids = append(ids, strconv.Itoa(i+1))
		}
		return ids
	}

	for name, tt := range map[string]struct {
		own, other []string
		want       string
	}{
		"first successor":       {nil, after(1), "1"},
		"successor's successor": {after(1), after(3), "2"},
		"one list truncated":    {after(15), after(17), "16"},
		"both lists truncated":  {after(20), after(21), "21"},
		"predecessor":           {after(21), after(20), ""},
		"sibling":               {after(20), after(20), ""},
		"another branch":        {after(2), []string{"1", "a", "b"}, ""},
	} {
		got, found := NextRestore(tt.own, tt.other)
		if got != tt.want || found != (tt.want != "") {
			t.Errorf("%s: got %q, %v, want %q", name, got, found, tt.want)
		}
	}
}
