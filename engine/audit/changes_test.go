package audit

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestChangesSurviveTheLog checks that long values and long lists are split or replaced, but never truncated.
func TestChangesSurviveTheLog(t *testing.T) {
	changes := []Change{
		{Field: "longest", Old: strings.Repeat("\n", maxValue/6), New: strings.Repeat("é", maxValue/2)},
		{Field: "too long", Old: strings.Repeat(`"`, maxValue/2+1)},
	}
	for i := range 5000 {
		changes = append(changes, Change{"user", fmt.Sprint("user_", i), `","tenant":"x`, "roles", "viewer", ""})
	}
	var got []Change
	for _, part := range SplitChanges(changes) {
		r := &Record{Result: Success, CommitIndex: 9, Changes: part}
		var w body
		w.write("node-1", time.Unix(1, 0), r)
		prev := hexOf([HashBytes]byte{})
		text, _ := appendHash(append(appendRecordStart(nil, 1, 0, &prev), w.text...), 0, &prev)
		var e Entry
		if _, status := parseLine(text); status != lineValid || !changesFit(r) || json.Unmarshal(text, &e) != nil || e.CommitIndex != 9 {
			t.Fatalf("status %d: %.300s", status, text)
		}
		if _, status := parseLine(text[:len(text)/2]); status != linePartial {
			t.Errorf("a torn line has status %d", status)
		}
		got = append(got, e.Changes...)
	}
	if !strings.HasPrefix(got[1].Old, "(omitted: 16385 bytes, SHA-256 ") {
		t.Errorf("a value that is too long became %.80s", got[1].Old)
	}
	if got[1].Old = changes[1].Old; !slices.Equal(got, changes) {
		t.Errorf("%d of %d changes came back, or they differ", len(got), len(changes))
	}
	if changesFit(&Record{Changes: changes}) || changesFit(&Record{Changes: changes[2:3], Items: make([]Item, 1)}) {
		t.Error("accepted a record that does not fit in a line")
	}
}

func TestLongFieldNamesStayDistinct(t *testing.T) {
	seen := map[string]bool{}
	for _, start := range []string{
		strings.Repeat("a", maxString-1), strings.Repeat("a", maxString), strings.Repeat("€", 90), strings.Repeat(`"`, 130),
	} {
		for _, name := range []string{start + "1", start + "2"} {
			var logged Change
			if err := json.Unmarshal(appendChange(nil, &Change{Field: name}), &logged); err != nil {
				t.Fatal(err)
			}

			want, digest := FitField(name)
			if logged.Field != want || seen[want] {
				t.Errorf("%s is logged as %s, want the unique name %s", name, logged.Field, want)
			}
			if (digest == "") != (len(name) == maxString) {
				t.Errorf("%s has the digest %q, want one only if it does not fit", name, digest)
			}
			seen[want] = true
		}
	}
}
