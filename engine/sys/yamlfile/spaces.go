package yamlfile

import (
	"fmt"
	"regexp"
	"slices"
)

var (
	// falseSpace matches a character that looks like a space or is invisible, but that YAML reads as text.
	falseSpace = regexp.MustCompile(`[\x{a0}\x{1680}\x{2000}-\x{200b}\x{202f}\x{205f}\x{3000}]`)
	// misplacedSpace matches a falseSpace in an unquoted value, where a space would have been syntax.
	misplacedSpace = regexp.MustCompile(fmt.Sprintf(`(^|[\s:-])%[1]s|%[1]s($|[\s#:])`, falseSpace))
)

func falseSpaceError(text string) error {
	return fmt.Errorf("found a no-break space or similar character (%U); replace it with a plain space, or quote the text",
		[]rune(falseSpace.FindString(text))[0])
}

// falseSpaceHint names the last falseSpace in the lines up to a syntax error, which the parser may notice only later.
func falseSpaceHint(lines []string) string {
	for i, line := range slices.Backward(lines) {
		if falseSpace.MatchString(line) {
			return fmt.Sprintf("; line %d has a no-break space or similar character, which YAML reads as text", i+1)
		}
	}
	return ""
}
