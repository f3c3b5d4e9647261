package console

import (
	"io/fs"
	"slices"
	"strings"
	"sync"

	"cryptoserve/appliance/console/manual"
)

// maxSearchWords bounds the work of a search, which needs no session. A longer query must match as a phrase.
const maxSearchWords = 8

// minQuestionWords is the length from which a query without results is repeated with one word less.
const minQuestionWords = 3

// The ranks of a match, best first.
const (
	matchInTitle = iota
	matchInHeading
	matchOfPhrase
	matchOfWords
	noManualMatch
)

// indexedSection is a section of the manual, prepared for searching.
type indexedSection struct {
	result               cell
	title, heading, body string // see searchableText; only a page's introduction has a title
}

var manualIndex = sync.OnceValue(func() (pages [][]indexedSection) {
	names, _ := fs.Glob(Manual, "*/*.md") // the pattern is valid
	for _, name := range names {
		source, _ := fs.ReadFile(Manual, name) // embedded
		pages = append(pages, indexManualPage(name, source))
	}
	return pages
})

func indexManualPage(name string, source []byte) (sections []indexedSection) {
	title := manual.Title(source)

	for i, s := range manual.Sections(source) {
		indexed := indexedSection{
			result:  cell{Text: title, URL: manual.URL(name), Note: name},
			heading: searchableText(s.Heading),
			body:    searchableText(title + " " + s.Source),
		}
		if i == 0 {
			indexed.title = searchableText(title + " " + name)
		} else {
			indexed.result.Text += ": " + s.Heading
			indexed.result.URL += "#" + s.Anchor
		}
		sections = append(sections, indexed)
	}
	return sections
}

// searchableText returns s in lowercase and on one line, so that a phrase matches across a line break.
func searchableText(s string) string { return strings.Join(strings.Fields(strings.ToLower(s)), " ") }

func (s *indexedSection) rank(phrase string, words []string) int {
	switch {
	case containsWords(s.title, words):
		return matchInTitle
	case containsWords(s.heading, words):
		return matchInHeading
	case strings.Contains(s.body, phrase):
		return matchOfPhrase
	case containsWords(s.body, words):
		return matchOfWords
	default:
		return noManualMatch
	}
}

func containsWords(s string, words []string) bool {
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(s, word) })
}

// searchManual returns a link to the best section of each matching page, in the order of their ranks.
func searchManual(pages [][]indexedSection, wanted string) []cell {
	phrase := searchableText(wanted)
	words := searchWords(phrase)
	if len(words) > maxSearchWords {
		words = []string{phrase}
	}

	results := rankPages(pages, phrase, words)
	if len(results) > 0 || len(words) < minQuestionWords {
		return results
	}

	// A question often has a word that the manual does not use.
	for i := range words {
		others := slices.Delete(slices.Clone(words), i, i+1)
		if found := rankPages(pages, phrase, others); len(found) > len(results) {
			results = found
		}
	}
	return results
}

func rankPages(pages [][]indexedSection, phrase string, words []string) []cell {
	ranked := map[int][]cell{}
	for _, sections := range pages {
		best := 0
		bestRank := noManualMatch
		for i := range sections {
			if rank := sections[i].rank(phrase, words); rank < bestRank {
				best = i
				bestRank = rank
			}
		}

		if bestRank < noManualMatch {
			ranked[bestRank] = append(ranked[bestRank], sections[best].result)
		}
	}

	var results []cell
	for rank := range noManualMatch {
		results = append(results, ranked[rank]...)
	}
	return results
}
