package client

import (
	"strconv"
	"testing"

	"cryptoserve/api/wire"
)

func TestWarningsUseBoundedMemory(t *testing.T) {
	reported := 0
	f := warningFilter{report: func(string) { reported++ }}
	for i := range 4 * maxWarnings {
		f.addResponse(&wire.SignResponse{Warnings: []string{strconv.Itoa(i / 2)}})
	}
	if reported != 2*maxWarnings || len(f.seen) != maxWarnings {
		t.Errorf("reported %d warnings and kept %d", reported, len(f.seen))
	}
}
