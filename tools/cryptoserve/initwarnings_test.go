package main

import (
	"io"
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestInitWarnsOnce(t *testing.T) {
	var stderr strings.Builder
	a := &app{stdout: io.Discard, stderr: &stderr}
	notes := []wire.AnswerNote{
		{Answer: "ldap", Detail: "It is down.", Warning: true},
		{Answer: "hsm", Detail: "It is new."},
		{Answer: "custodians", Detail: "It is permanent."},
	}

	a.showCustodianNotes(notes)
	a.showSetupWarnings(notes)
	a.showSetupWarnings(notes)
	if err := (&recordDir{app: a}).Done(&wire.FirstRunRecord{Notes: notes}); err != nil {
		t.Fatal(err)
	}

	for _, n := range notes {
		if strings.Count(stderr.String(), n.Detail) != 1 {
			t.Errorf("got %q, want %q once", stderr.String(), n.Detail)
		}
	}
}
