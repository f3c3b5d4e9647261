//go:build e2e

package vmtest

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
)

const (
	ctrlU  = "\x15" // clears a field
	escape = "\x1b"
)

// chords holds QEMU's key names on a US keyboard, except those of letters and digits.
var chords = map[rune]string{
	'\r': "ret", '\x1b': "esc", '\x15': "ctrl u", ' ': "spc",
	'.': "dot", '/': "slash", '-': "minus", '=': "equal", '+': "shift equal",
}

// press types on the machine's keyboard.
func (m *machine) press(text string) {
	for _, character := range text {
		chord, special := chords[character]
		if !special {
			chord = string(unicode.ToLower(character))
		}
		if unicode.IsUpper(character) {
			chord = "shift " + chord
		}

		var events []object
		for _, down := range []bool{true, false} {
			for name := range strings.FieldsSeq(chord) {
				key := object{"type": "qcode", "data": name}
				events = append(events, object{"type": "key", "data": object{"down": down, "key": key}})
			}
		}

		// The keyboard buffers only 16 bytes.
		m.check(m.qemu.Await(patience, m.keyboardIdle))
		m.monitor("input-send-event", object{"events": events})
	}
}

// keyboardIdle reports whether the machine has read all keys, according to the 8042 controller's status register.
func (m *machine) keyboardIdle() bool {
	const outputBufferFull = 1
	return m.readPort(0x64)&outputBufferFull == 0
}

func (m *machine) readPort(port int) (value int) {
	response := m.monitor("human-monitor-command", object{"command-line": fmt.Sprintf("i /b %#x", port)})

	_, err := fmt.Sscanf(string(response), `"portb[0x%x] = 0x%x`, &port, &value)
	m.check(err)
	return value
}

// firstCell returns the offset to which the VGA display has scrolled, from its controller's start address registers.
func (m *machine) firstCell() (offset int) {
	for _, register := range []string{"0x0c", "0x0d"} {
		m.monitor("human-monitor-command", object{"command-line": "o /b 0x3d4 " + register})
		offset = offset<<8 | m.readPort(0x3d5)
	}
	return offset
}

// screen returns the text of a VGA display. Each character outside ASCII becomes "|".
func (m *machine) screen() string {
	const columns, rows = 80, 25

	// A cell has a character byte and a color byte.
	m.monitor("pmemsave", object{"val": 0xb8000 + 2*m.firstCell(), "size": 2 * columns * rows, "filename": "screen"})
	cells, err := os.ReadFile(filepath.Join(m.dir, "screen"))
	m.check(err)

	var text []byte
	for i := range columns * rows {
		character := cells[2*i]
		if character < ' ' || character > '~' {
			character = '|'
		}

		text = append(text, character)
		if i%columns == columns-1 {
			text = append(text, '\n')
		}
	}
	return string(text)
}

// awaitScreen waits until the screen matches a pattern and has stopped changing, and returns the submatches.
func (m *machine) awaitScreen(pattern *regexp.Regexp) (match []string) {
	m.t.Helper()
	var text string

	m.await(func() error {
		before := text
		text = m.screen()
		match = pattern.FindStringSubmatch(text)

		if match == nil || text != before {
			return fmt.Errorf("the screen does not show %q:\n%s", pattern, text)
		}
		return nil
	})
	return match
}

func (m *machine) screenshot(title string) {
	if *pictures == "" {
		return
	}

	m.pictures++
	slug := strings.ReplaceAll(strings.ToLower(title), " ", "-")
	name := fmt.Sprintf("vm-%s-%s-%02d-%s.png", path.Base(m.t.Name()), m.name, m.pictures, slug)

	m.check(os.MkdirAll(*pictures, 0o755))
	m.monitor("screendump", object{"filename": filepath.Join(*pictures, name), "format": "png"})
}
