package doctest

import (
	"regexp"
	"strings"
)

// ActorPrefix starts the comment in a runbook that says who runs the commands below it.
const ActorPrefix = "# As "

// Block is a code block of a Markdown page.
type Block struct {
	Section  int    // the number of headings before the block
	Language string // empty for an indented block
	Code     string
}

// Blocks returns the indented and fenced code blocks of a page, without their indentation.
func Blocks(page string) (blocks []Block) {
	var section int
	var fenceIndent string
	var inFence, afterIndented bool
	for line := range strings.Lines(page) {
		indent, language, isFence := strings.Cut(line, "```")
		code, isIndented := strings.CutPrefix(line, "    ")
		switch {
		case isFence && inFence:
			inFence = false
		case isFence:
			inFence = true
			fenceIndent = indent
			blocks = append(blocks, Block{Section: section, Language: strings.TrimSpace(language)})
		case inFence:
			blocks[len(blocks)-1].Code += strings.TrimPrefix(line, fenceIndent)
		case isIndented && afterIndented:
			blocks[len(blocks)-1].Code += code
		case isIndented:
			blocks = append(blocks, Block{Section: section, Code: code})
		case strings.HasPrefix(line, "#"):
			section++
		}
		afterIndented = isIndented
	}
	return blocks
}

// Procedures returns a runbook's commands, as one script for each heading that has any. It leaves out output (text
// blocks), optional commands (bash blocks) and a comment that repeats who runs the commands.
func Procedures(page string) (scripts []string) {
	section := -1
	actor := ""
	for _, block := range Blocks(page) {
		if block.Language != "sh" && block.Language != "" {
			continue
		}
		if block.Section != section {
			section = block.Section
			actor = ""
			scripts = append(scripts, "")
		}

		scripts[len(scripts)-1] += strings.TrimPrefix(block.Code, actor)
		for line := range strings.Lines(block.Code) {
			if strings.HasPrefix(line, ActorPrefix) {
				actor = line
			}
		}
	}
	return scripts
}

// exampleModule matches the hardware HSM's module that the manual uses as its example.
const exampleModule = `/usr/safenet/lunaclient/lib/libCryptoki2_64\.so`

var (
	moduleSection = regexp.MustCompile(`hsm: \{module: ` + exampleModule + `[^}\n]*\}`)
	moduleValue   = regexp.MustCompile(`(hsm"?:? "?)` + exampleModule)
	joinMethod    = regexp.MustCompile(`(--hsm ` + exampleModule + `.*) --method (?:shared|preloaded)`)
)

// WithSoftHSM replaces the manual's example HSM with SoftHSM2, so that a test can run a page's commands. Each host
// then has its own empty token, so joins use the default method.
func WithSoftHSM(page string) string {
	page = joinMethod.ReplaceAllString(page, "${1}")
	page = moduleSection.ReplaceAllString(page, "hsm: {softhsm_dir: /var/lib/cryptoserve/token}")
	return moduleValue.ReplaceAllString(page, "${1}softhsm")
}
