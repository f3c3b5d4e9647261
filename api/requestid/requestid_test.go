package requestid

import (
	"encoding/json"
	"math"
	"os"
	"strings"
	"testing"
)

// labelCases is the table that the Python SDK shares.
type labelCases struct {
	Accepted []string
	Rejected map[string][]string // by the problem that the error states
}

func readCases(t *testing.T) (cases labelCases) {
	t.Helper()
	data, err := os.ReadFile("../testdata/labels.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &cases); err != nil {
		t.Fatal(err)
	}
	return cases
}

func TestAcceptedLabelsYieldValidIDs(t *testing.T) {
	for _, text := range readCases(t).Accepted {
		label, err := ParseLabel(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}

		ids := map[string]bool{label.id(0): true, label.id(math.MaxUint64): true}
		for range 100 {
			ids[label.NewID()] = true
		}
		if len(ids) != 102 {
			t.Errorf("%q: an ID was repeated", text)
		}

		for id := range ids {
			suffix, labeled := strings.CutPrefix(id, text+".")
			if !labeled || strings.Trim(suffix, "0123456789") != "" || !Valid(id) {
				t.Errorf("%q yields the ID %q", text, id)
			}
		}
	}
}

func TestRejectedLabels(t *testing.T) {
	for problem, texts := range readCases(t).Rejected {
		for _, text := range texts {
			label, err := ParseLabel(text)
			if err == nil || !label.IsZero() {
				t.Errorf("%q was accepted", text)
				continue
			}

			explains := strings.Contains(err.Error(), problem) && strings.Contains(err.Error(), "instead of an email address")
			quotes := text != "" && strings.Contains(err.Error(), text)
			if !explains || quotes {
				t.Errorf("%q: got %q, want %q", text, err, problem)
			}
		}
	}
}
