package audit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// checkChain returns the index of the first line that the chain rejects and the error, or -1 if all lines are accepted.
func checkChain(lines []string) (int, error) {
	var c Chain
	for i, line := range lines {
		if _, err := c.Next([]byte(line)); err != nil {
			return i, err
		}
	}
	return -1, nil
}

// Lines exported from several segments, some of them withheld, form a valid chain without the segment headers.
func TestChainOutsideOfTheLog(t *testing.T) {
	l, whole := tenants(t, 300)
	some := strings.SplitAfter(linesOf(t, l, LinesQuery{Tenant: "tenant-1", Appliance: true}), "\n")
	some = some[:len(some)-1]
	for name, lines := range map[string][]string{"all": whole, "a part": whole[17:200], "what a tenant sees": some} {
		if i, err := checkChain(lines); err != nil {
			t.Errorf("%s: line %d: %v", name, i, err)
		}
	}
	changed := func(i int, from, to string) []string {
		lines := slices.Clone(whole)
		if lines[i] = strings.Replace(lines[i], from, to, 1); lines[i] == whole[i] {
			t.Fatalf("%s has no %s", lines[i], from)
		}
		return lines
	}
	for name, test := range map[string]struct {
		lines []string
		at    int
		want  error
		says  string // for errors that have no sentinel
	}{
		"a byte":        {changed(20, "success", "succesS"), 20, ErrInvalidLine, ""},
		"cut":           {changed(299, "\"}\n", ""), 299, ErrInvalidLine, ""},
		"removed":       {slices.Delete(slices.Clone(whole), 20, 22), 20, nil, "missing records 21 to 22"},
		"twice":         {slices.Insert(slices.Clone(whole), 20, whole[3]), 20, nil, "record 4 is out of order"},
		"written anew":  {slices.Replace(slices.Clone(whole), 20, 21, forged(whole[20])), 21, ErrBrokenChain, ""},
		"a header":      {append([]string{header(t)}, whole...), 0, ErrInvalidLine, ""},
		"nothing":       {[]string{""}, 0, ErrInvalidLine, ""},
		"hash withheld": {append(slices.Clone(some[:1]), `{"v":1,"seq":2,"hash":"ab"}`+"\n"), 1, ErrInvalidLine, ""},
	} {
		i, err := checkChain(test.lines)
		if err == nil || i != test.at {
			t.Errorf("%s: got %v at line %d, want an error at line %d", name, err, i, test.at)
		} else if test.want != nil && !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		} else if !strings.Contains(err.Error(), test.says) {
			t.Errorf("%s: got %v, want an error with %q", name, err, test.says)
		}
	}
	if n := LastLine([]byte(whole[6] + whole[7])); n != 8 {
		t.Errorf("the last line is record %d", n)
	}
	if LastLine(nil) != 0 {
		t.Error("nothing has a last line")
	}
}

// forged returns a line for a different record with a valid hash.
func forged(line string) string {
	start, _, _ := strings.Cut(strings.Replace(line, "success", "denied", 1), lineHash)
	b, _ := appendHash([]byte(start), 0, new([hashHex]byte))
	return string(b)
}

func header(t *testing.T) string {
	l, _ := tenants(t, 1)
	line, _, _ := strings.Cut(printed(t, l.cfg.Dir), "\n")
	return line + "\n"
}

// TestChainOfAnotherNode checks that a chain rejects an otherwise valid line from another node.
func TestChainOfAnotherNode(t *testing.T) {
	var c Chain
	for i, node := range []string{"node-1", "node-2"} {
		line := appendRecordStart(nil, uint64(i+1), 0, new(hexOf(c.prev)))
		line = appendBody(line, node, testStart, sample())
		line, _ = appendHash(line, 0, new([hashHex]byte))
		if _, err := c.Next(line); (err != nil) != (i == 1) || err != nil && (errors.Is(err, ErrBrokenChain) || fmt.Sprint(err) != "the record belongs to another node (node-2)") {
			t.Errorf("%s: got %v, want only the second record rejected, as belonging to node-2", node, err)
		}
	}
}
