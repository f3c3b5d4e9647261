package sdk

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/tools/dev/testenv"
)

// TestEveryKindHasAnAlias fails when package client gains an error kind that SDK users could not name.
func TestEveryKindHasAnAlias(t *testing.T) {
	testenv.Convention(t)
	source, err := os.ReadFile("error.go")
	if err != nil {
		t.Fatal(err)
	}
	const notKinds = 3 // ErrAnswer, ErrCut and ErrNoToken
	aliases := regexp.MustCompile(`(?m)^\t(Err[A-Z]\w+) += client\.(\w+)$`).FindAllStringSubmatch(string(source), -1)
	for _, alias := range aliases {
		if alias[1] != alias[2] {
			t.Errorf("error.go: %s is an alias of client.%s", alias[1], alias[2])
		}
	}
	if got, want := len(aliases), len(client.Kinds())+notKinds; got != want {
		t.Errorf("error.go has %d aliases, want one for each of the %d kinds of package client", got, want)
	}
}

func TestAdviceIsGivenOnce(t *testing.T) {
	for nextStep, want := range map[string]bool{"": true, "ask for a role": false} {
		err := withHint(withHint(&Error{Status: 403, Code: ErrForbidden.Code(), Detail: "permission denied", NextStep: nextStep}))
		if got := strings.Count(err.Error(), ErrForbidden.Advice()); got > 1 || (got == 1) != want {
			t.Errorf("got %v, want the advice at most once (present: %v)", err, want)
		}
	}
}

func TestExactHintReplacesGeneralAdvice(t *testing.T) {
	for reason, want := range map[string]string{
		"application-disabled": "problem (HTTP 401): hint",
		"revoked":              "problem (HTTP 401): hint",
		"tenant-disabled":      "problem; fix (HTTP 401): hint",
	} {
		err := &hintError{&Error{Status: 401, Reason: reason, Detail: "problem; fix", NextStep: "fix"}, "hint"}
		if got := err.Error(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
