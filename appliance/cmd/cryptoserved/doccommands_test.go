package main

import (
	"io"
	"testing"

	"cryptoserve/appliance/test/doctest"
)

func TestDocumentedCommandsExist(t *testing.T) {
	doctest.CheckCommands(t, "../../..", newRootCommand(io.Discard, io.Discard))
}
