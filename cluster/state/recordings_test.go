package state

import (
	"fmt"
	"testing"
)

// firstRecordedVersion is the protocol version of the oldest release with a recording, which covers the earlier ones too.
const firstRecordedVersion = 6

// maxRecordingBytes limits the total size of the recordings, which every clone downloads.
const maxRecordingBytes = 5_000_000

// recordingFile holds the commands and results of a release; see package replaytest.
func recordingFile(version uint32) string { return fmt.Sprintf("testdata/replay-v%d.zst", version) }

func TestRecordingsAreFrozen(t *testing.T) {
	total := 0
	for version := uint32(firstRecordedVersion); version <= releasedVersion; version++ {
		name := recordingFile(version)
		if frozenFiles[name] == "" {
			t.Fatalf("frozenFiles lacks %s; record the release with tools/dev/record-commands.sh", name)
		}
		total += len(frozenText(t, name))
	}

	if total > maxRecordingBytes {
		t.Errorf("the recordings have %d bytes, want at most %d; take fewer samples in the new one", total, maxRecordingBytes)
	}
}
