// Command recorder turns the logs of package capture into a recording for cluster/state/replaytest. It computes the results
// with the state machine that it is compiled against, so run it only through tools/dev/record-commands.sh.
//
//	recorder DIRECTORY LOG...
package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"cryptoserve/cluster/state/replaytest"
	"cryptoserve/engine/record/command"
	"cryptoserve/tools/dev/recorder/capture"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: recorder DIRECTORY LOG...")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "recorder:", err)
		os.Exit(1)
	}
}

func run(dir string, logs []string) error {
	r := newRecording()
	for _, path := range logs {
		if err := addLog(r, path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}

	var encoded bytes.Buffer
	if err := replaytest.Write(&encoded, r.steps); err != nil {
		return err
	}
	path := filepath.Join(dir, fmt.Sprintf("replay-v%d.zst", command.LatestVersion()))
	if err := os.WriteFile(path, encoded.Bytes(), 0o600); err != nil {
		return err
	}

	fmt.Printf("Wrote %d steps in %d bytes to %s.\n", len(r.steps), encoded.Len(), path)
	fmt.Printf("Add its digest to frozenFiles in cluster/state: %x\n", sha256.Sum256(encoded.Bytes()))
	return nil
}

func addLog(r *recording, path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	decoder := gob.NewDecoder(bytes.NewReader(data)) // #nosec G709 -- package capture has just written the log
	for {
		var entry capture.Entry
		err := decoder.Decode(&entry)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		if err := r.add(filepath.Base(path), entry); err != nil {
			return err
		}
	}
}
