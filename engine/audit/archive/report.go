package archive

import (
	"fmt"
	"strings"
	"time"
	"unicode"

	"cryptoserve/engine/audit"
)

// Report is the result of Verify.
type Report struct {
	Logs []Log
	// Findings lists what contradicts its hashes or signatures. Unproven lists gaps and missing signatures.
	Findings, Unproven []string
	// Notes lists observations and limits of the verification that do not change the verdict.
	Notes []string
	// EmptyPeriod is set if a period was selected and no record was found in it.
	EmptyPeriod bool
}

// Log summarizes the records that were read from one archived log.
type Log struct {
	Cluster, Node string
	First, Last   uint64    // sequence numbers
	LastTime      time.Time // time of the last record
	OwnPolicy     string    // SHA-256 of the trust policy, if it came from the archive
}

// Verdict returns the outcome of the verification.
func (r *Report) Verdict() audit.Verdict { return audit.Decide(len(r.Findings), len(r.Unproven)) }

func (r *Report) addUnproven(format string, args ...any) {
	r.Unproven = append(r.Unproven, fmt.Sprintf(format, args...))
}

func (r *Report) addForeign(names ...string) {
	for _, name := range names {
		r.addUnproven("%q is not part of the archive; move it out", name)
	}
}

// String formats the report for an operator.
func (r *Report) String() string {
	var b strings.Builder
	line := func(format string, args ...any) { // text from the archive must not add lines or control the terminal
		b.WriteString(strings.Join(strings.FieldsFunc(fmt.Sprintf(format, args...), unicode.IsControl), " ") + "\n")
	}
	proven := "the listed records are signed, and none is modified or missing"
	for _, l := range r.Logs {
		line("%s of %s: records %d to %d, the last from %s", l.Node, l.Cluster, l.First, l.Last,
			l.LastTime.Format(time.RFC3339))
		if l.OwnPolicy != "" {
			proven = "but only against the archive's own keys; pass --policy to detect a forgery"
			line("keys: using the trust policy from the archive itself (SHA-256 %s)", l.OwnPolicy)
		}
	}
	if r.EmptyPeriod {
		line("found no records in the selected period; check --from and --to")
	}
	for _, text := range r.Notes {
		line("note: %s", text)
	}
	for _, text := range r.Unproven {
		line("not proven: %s", text)
	}
	for _, text := range r.Findings {
		line("FOUND %s", text)
	}
	return b.String() + r.Verdict().Result(proven) +
		"An archive cannot reveal that its newest files were deleted. Check the times above, or pass --to or --receipt " +
		"to verify-archive.\n"
}
