package sink

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"cryptoserve/engine/audit"
)

// cursor is the persisted position of the last record delivered to a collector.
type cursor struct {
	Version int        `json:"v"`
	Sink    string     `json:"sink"`
	Node    string     `json:"node"`
	Taken   audit.Mark `json:"taken"`
}

const cursorVersion = 1

// readCursor reads a sink's cursor. If the file does not exist, it returns the start of the log.
func readCursor(path, sink, node string) (cursor, error) {
	c := cursor{cursorVersion, sink, node, audit.Mark{}}
	b, err := os.ReadFile(path) // #nosec G304 -- in the node's own directory
	if errors.Is(err, fs.ErrNotExist) {
		return c, nil
	}
	if err != nil {
		return c, err
	}
	stored, err := parseCursor(b)
	if err == nil && (stored.Sink != sink || stored.Node != node) {
		err = fmt.Errorf("the cursor belongs to sink %q on node %q", stored.Sink, stored.Node)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}
	return stored, nil
}

// parseCursor accepts only the exact encoding produced by cursor.text.
func parseCursor(b []byte) (cursor, error) {
	var c cursor
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return cursor{}, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) || c.Version != cursorVersion || !bytes.Equal(c.text(), b) {
		return cursor{}, errors.New("malformed cursor")
	}
	return c, nil
}

func (c cursor) text() []byte {
	b, _ := json.Marshal(c) // cannot fail for these field types
	return append(b, '\n')
}
