package sqlcolumn

import (
	"regexp"
	"slices"
	"strings"
)

// maxPaddedWidth is the longest zero-padded number that a read tries. It fits any 64-bit integer.
const maxPaddedWidth = 20

// The rules for UUIDs are part of the stored format, and must match key_spellings.py in the Python SDK.
var (
	uuidKey   = regexp.MustCompile(`(?i)^(?:urn:uuid:)?\{?((?:[0-9a-f]{4}-?){7}[0-9a-f]{4})\}?$`)
	numberKey = regexp.MustCompile(`^(-?)(0|[1-9]\d{0,39})(\.\d{1,40})?$`)
	// dateKey also matches the text of the time.Time that a driver returns for a date.
	dateKey = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:T00:00:00Z| 00:00:00 \+0000 \S+)?$`)
)

// uuidSpellings returns the standard spellings of a UUID, the canonical one first, or nil if key is not a UUID.
func uuidSpellings(key string) []string {
	match := uuidKey.FindStringSubmatch(key)
	if match == nil {
		return nil
	}
	digits := strings.ToLower(strings.ReplaceAll(match[1], "-", ""))
	id := strings.Join([]string{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]}, "-")
	var list []string
	for _, form := range []string{id, digits, "{" + id + "}", "{" + digits + "}", "urn:uuid:" + id} {
		list = append(list, form, strings.ToUpper(form))
	}
	return append(list, "urn:uuid:"+strings.ToUpper(id))
}

// boundKey returns the text that a new value is bound to. That is the key itself, which every release can read from a
// text column, except for a UUID in a spelling that no reader could guess from its canonical form.
func boundKey(key string) string {
	if standard := uuidSpellings(key); standard != nil && !slices.Contains(standard, key) {
		return standard[0]
	}
	return key
}

// respellings returns the texts other than boundKey(key) that a row's value can be bound to. Only a key that a database
// could have normalized stands for other keys: "7" stands for "007", but not the reverse. Unless the column is known to
// normalize its keys, those can be different rows, and only UUIDs have other spellings.
func respellings(key string, normalized bool) []string {
	list := []string{key}
	if standard := uuidSpellings(key); standard != nil && standard[0] == key {
		list = standard
	} else if normalized {
		list = append(list, typedSpellings(key)...)
	}
	bound := boundKey(key)
	return slices.DeleteFunc(slices.Compact(list), func(s string) bool { return s == bound })
}

// typedSpellings returns the texts that a CHAR, numeric or date column normalizes to key.
func typedSpellings(key string) []string {
	if unpadded := strings.TrimRight(key, " "); unpadded != key {
		return []string{unpadded, boundKey(unpadded)}
	}
	if m := numberKey.FindStringSubmatch(key); m != nil {
		return numberSpellings(m[1], m[2], m[3])
	}
	if m := dateKey.FindStringSubmatch(key); m != nil {
		return []string{m[1], strings.ReplaceAll(m[1], "-", ""), m[1] + "T00:00:00Z"}
	}
	return nil
}

// numberSpellings returns a number with fewer trailing zeros, with a plus sign, and with leading zeros.
func numberSpellings(sign, whole, fraction string) (list []string) {
	for short := fraction; strings.HasSuffix(short, "0"); {
		short = strings.TrimSuffix(short[:len(short)-1], ".")
		list = append(list, sign+whole+short)
	}
	if sign == "" {
		list = append(list, "+"+whole+fraction)
	}
	for zeros := 1; len(sign+whole+fraction)+zeros <= maxPaddedWidth; zeros++ {
		list = append(list, sign+strings.Repeat("0", zeros)+whole+fraction)
	}
	return list
}
