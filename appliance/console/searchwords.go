package console

import (
	"slices"
	"strings"
)

// fillerWords turn keywords into a question, and say nothing about its topic.
var fillerWords = strings.Fields("a an and are can could do does for how i in is it me my of on or our please should " +
	"the there to we what what's when where which who why with you your")

// manualTerms replaces common terms with the manual's. A longer term precedes its own prefix.
var manualTerms = strings.NewReplacer(
	"two-factor authentication", "passkey", "two factor authentication", "passkey",
	"multi-factor authentication", "passkey", "two-factor", "passkey", "two factor", "passkey",
	"multi-factor", "passkey", "second factor", "passkey", "2fa", "passkey", "mfa", "passkey", "totp", "passkey",
	"four-eyes", "dual control", "four eyes", "dual control", "two-person", "dual control",
	"back up", "backup", "forgotten", "reset", "forgot", "reset",
)

// minStemLength keeps a stem from matching unrelated words.
const minStemLength = 4

// searchWords returns the stems of a lowercase query's keywords. A query without keywords stays whole.
func searchWords(query string) (stems []string) {
	for word := range strings.FieldsSeq(manualTerms.Replace(query)) {
		word = strings.Trim(word, `?!.,;:"'“”`)
		if word != "" && !slices.Contains(fillerWords, word) {
			stems = append(stems, stem(word))
		}
	}

	if len(stems) == 0 {
		return []string{query}
	}
	return stems
}

// stem removes an English ending, so that "rotate" and "rotating" also match "rotation".
func stem(word string) string {
	if word == "keys" {
		return "key"
	}

	for _, ending := range []string{"ing", "ions", "ion", "ies", "ed", "es", "e", "s"} {
		if rest, found := strings.CutSuffix(word, ending); found && len(rest) >= minStemLength {
			return rest
		}
	}
	return word
}
