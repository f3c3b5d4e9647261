package compat

import (
	"fmt"
	"regexp"
	"strings"
)

// Break is a deliberate incompatibility with a previous release.
type Break struct {
	What string // prefix of the reported difference
	Why  string
}

var columns = regexp.MustCompile(`\s{2,}`)

// Breaks returns the deliberate incompatibilities listed in breaks.txt.
func Breaks() ([]Break, error) {
	raw, err := files.ReadFile("breaks.txt")
	if err != nil {
		return nil, err
	}
	return parseBreaks(string(raw))
}

func parseBreaks(text string) (list []Break, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		parts := columns.Split(line, 2)
		if len(parts) != 2 {
			return nil, fmt.Errorf("breaks.txt: %q has no reason; add one after two spaces", line)
		}
		list = append(list, Break{parts[0], parts[1]})
	}
	return list, nil
}

// Undeclared returns the differences that breaks.txt does not list.
func Undeclared(differences []string) ([]string, error) {
	list, err := Breaks()
	if err != nil {
		return nil, err
	}
	var rest []string
next:
	for _, d := range differences {
		for _, b := range list {
			if strings.HasPrefix(d, b.What) {
				continue next
			}
		}
		rest = append(rest, d)
	}
	return rest, nil
}
