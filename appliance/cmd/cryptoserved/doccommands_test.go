package main

import (
	"io"
	"testing"

	"cryptoserve/appliance/test/doctest"
	"cryptoserve/tools/dev/testenv"
)

func TestDocumentedCommandsExist(t *testing.T) {
	testenv.Convention(t)
	doctest.CheckCommands(t, "../../..", newRootCommand(io.Discard, io.Discard))
}
