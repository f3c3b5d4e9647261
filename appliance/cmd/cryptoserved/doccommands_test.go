package main

import (
	"io"
	"testing"

	"cryptoserve/appliance/test/doctest"
)

func TestDocumentedCommandsExist(t *testing.T) {
	doctest.CheckCommands(t, "../../..", newRoot(io.Discard, io.Discard))
}
