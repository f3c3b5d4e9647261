package custodian

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

const (
	ceremonyBytes = 4
	valueBytes    = 32
	checkBytes    = 2
	shareBytes    = ceremonyBytes + 2 + valueBytes + checkBytes

	groupDigits = 7
	groups      = shareBytes / 2
	lineGroups  = 4

	// Lines is the number of lines of digits in a printed share.
	Lines = groups / lineGroups
)

// Share is one custodian's share of the secret that decrypts the recovery key.
type Share struct {
	Ceremony string // entity.Custodians.ID
	Number   int    // starts at 1
	Needed   int    // the threshold
	value    [valueBytes]byte
}

// Digits returns the share in its printed form. The result is secret.
func (s *Share) Digits() string {
	b := make([]byte, 0, shareBytes)
	ceremony, _ := hex.DecodeString(s.Ceremony)                        // New generates valid hex
	b = append(append(b, ceremony...), byte(s.Number), byte(s.Needed)) // #nosec G115 -- at most MaxShares
	b = append(b, s.value[:]...)
	check := sha256.Sum256(b)
	b = append(b, check[:checkBytes]...)
	var text strings.Builder
	for i := range groups {
		end := " "
		if i%lineGroups == lineGroups-1 {
			end = "\n"
		}
		text.WriteString(digitsOf(i+1, int(binary.BigEndian.Uint16(b[2*i:]))) + end)
	}
	return text.String()
}

// digitsOf returns one 7-digit group of a printed share: five digits for the value, followed by two check digits. The
// check digits also cover the group's 1-based position in the share.
func digitsOf(position, value int) string {
	const modulus = 97
	return fmt.Sprintf("%05d%02d", value, modulus+1-(position*100_000+value)*100%modulus)
}

// ShareReader parses a share that is entered line by line. The zero value is ready to use.
type ShareReader struct{ values []uint16 }

// AddLine adds a line of digit groups to the share and reports whether the share is complete. Headings are ignored. If
// a group is wrong, none of the line is added, and the error names the group's position but never its digits.
func (e *ShareReader) AddLine(line string) (done bool, err error) {
	words := groupsIn(line)
	values, err := parseGroups(words, len(e.values)+1)
	if err != nil {
		if at := lineNumber(words); at != 0 {
			return false, fmt.Errorf("this is line %d of a share, but line %d was expected", at, e.NextLine())
		}
		return false, err
	}
	e.values = append(e.values, values...)
	return len(values) > 0 && len(e.values) == groups, nil
}

// NextLine returns the number of the printed line, from 1, that holds the next group.
func (e *ShareReader) NextLine() int { return len(e.values)/lineGroups + 1 }

// StartsShare reports whether line is a valid first line of a share.
func StartsShare(line string) bool { return lineNumber(groupsIn(line)) == 1 }

// lineNumber returns the 1-based line of a printed share that the given digit groups belong to, or 0 if they match no
// line. The line can be identified because each group's check digits depend on the group's position.
func lineNumber(words []string) int {
	for line := 0; line < Lines && len(words) >= lineGroups; line++ {
		if _, err := parseGroups(words, line*lineGroups+1); err == nil {
			return line + 1
		}
	}
	return 0
}

// parseGroups verifies the check digits of consecutive digit groups of a share and returns their values. The "first"
// argument is the 1-based position of words[0] in the share.
func parseGroups(words []string, first int) ([]uint16, error) {
	var values []uint16
	for i, word := range words {
		position := first + i
		where := fmt.Sprintf("line %d, group %d", (position-1)/lineGroups+1, (position-1)%lineGroups+1)
		value, err := strconv.ParseUint(word[:min(len(word), groupDigits-2)], 10, 16)
		switch {
		case position > groups:
			return nil, fmt.Errorf("too many groups on this line; a share has %d in total", groups)
		case countDigits(word) != len(word):
			return nil, fmt.Errorf("%s contains a character that is not a digit", where)
		case len(word) != groupDigits:
			return nil, fmt.Errorf("%s has %d digits, not %d", where, len(word), groupDigits)
		case err != nil || digitsOf(position, int(value)) != word:
			return nil, fmt.Errorf("%s is mistyped or out of order", where)
		}
		values = append(values, uint16(value))
	}
	return values, nil
}

// lookalikes replaces letters that readers and OCR mistake for digits. The check digits catch a wrong guess.
var lookalikes = strings.NewReplacer("O", "0", "o", "0", "I", "1", "l", "1")

// groupsIn splits a line of a printed share into its digit groups, accepting any separator between them. It returns nil
// for a blank line or a heading.
func groupsIn(line string) []string {
	words := strings.FieldsFunc(norm.NFKC.String(line), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
	if isHeading(words) {
		return nil
	}
	for i := range words {
		words[i] = lookalikes.Replace(words[i])
	}
	all := strings.Join(words, "")
	if len(all)%groupDigits != 0 || countDigits(all) != len(all) {
		return words
	}
	words = nil
	for ; all != ""; all = all[groupDigits:] {
		words = append(words, all[:groupDigits])
	}
	return words
}

// isHeading reports whether a line of a printed share is text rather than digit groups. A line is text if both of these
// conditions hold:
//
//   - At most half of the characters in its first word are digits.
//   - It has fewer than two 7-digit words.
func isHeading(words []string) bool {
	found := 0
	for i, word := range words {
		n := countDigits(word)
		if i == 0 && 2*n > len(word) {
			return false
		}
		if n == groupDigits && n == len(word) {
			found++
		}
	}
	return found < 2
}

func countDigits(word string) (n int) {
	for _, r := range word {
		if '0' <= r && r <= '9' {
			n++
		}
	}
	return n
}

// Started reports whether any groups have been added.
func (e *ShareReader) Started() bool { return len(e.values) > 0 }

// Share returns the share after AddLine has reported that it is complete.
func (e *ShareReader) Share() (*Share, error) {
	if len(e.values) != groups {
		return nil, fmt.Errorf("incomplete share: got %d of %d groups", len(e.values), groups)
	}
	var b []byte
	for _, v := range e.values {
		b = binary.BigEndian.AppendUint16(b, v)
	}
	content := b[:shareBytes-checkBytes]
	if check := sha256.Sum256(content); string(check[:checkBytes]) != string(b[len(content):]) {
		return nil, errors.New("the share's checksum does not match; compare every group with the printed share, " +
			"because two errors in one group can cancel out")
	}
	return &Share{
		Ceremony: hex.EncodeToString(content[:ceremonyBytes]), Number: int(content[ceremonyBytes]), Needed: int(content[ceremonyBytes+1]),
		value: [valueBytes]byte(content[ceremonyBytes+2:]),
	}, nil
}
