package clustertest

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// keyEncoding is a key in one encoding.
type keyEncoding struct {
	name string
	text []byte
}

// keyEncodings returns the encodings of key to search for, including reversed byte order and base64 at every alignment.
func keyEncodings(key []byte) []keyEncoding {
	backwards := slices.Clone(key)
	slices.Reverse(backwards)
	lower := hex.EncodeToString(key)
	list := []keyEncoding{{"raw", slices.Clone(key)}, {"reversed", backwards}, {"hex", []byte(lower)}, {"HEX", []byte(strings.ToUpper(lower))}}
	for before := range 3 {
		text := append(make([]byte, before), key...)
		for name, encoding := range map[string]*base64.Encoding{"base64": base64.RawStdEncoding, "base64url": base64.RawURLEncoding} {
			whole := []byte(encoding.EncodeToString(text))
			// Keep only the characters whose six bits all come from the key.
			own := whole[(before*8+5)/6 : len(text)*8/6]
			if !slices.ContainsFunc(list, func(f keyEncoding) bool { return bytes.Equal(f.text, own) }) {
				list = append(list, keyEncoding{fmt.Sprintf("%s+%d", name, before), own})
			}
		}
	}
	return list
}

// match is the offset of an encoded key.
type match struct {
	form string
	at   int
}

// find searches for all encodings in one pass, because a daemon has about 100 MB of memory. It compares only at offsets
// where the first two bytes match an encoding.
func find(b []byte, list []keyEncoding) (found []match) {
	var begins [1 << 16 / 64]uint64 // one bit per two-byte prefix
	for _, f := range list {
		pair := uint16(f.text[0])<<8 | uint16(f.text[1])
		begins[pair/64] |= 1 << (pair % 64)
	}
	var pair uint16
	for i, c := range b {
		pair = pair<<8 | uint16(c)
		if i == 0 || begins[pair/64]&(1<<(pair%64)) == 0 {
			continue
		}
		for _, f := range list {
			if bytes.HasPrefix(b[i-1:], f.text) {
				found = append(found, match{f.name, i - 1})
			}
		}
	}
	return found
}

// memory is a dump of a process's writable memory, excluding untouched and all-zero pages.
type memory struct {
	pid  int
	runs []pageRun
	size int
}

// pageRun is a run of consecutive pages in one mapping.
type pageRun struct {
	begin   uint64
	mapping string // name in /proc/PID/maps; empty if anonymous
	data    []byte
}

// dumpMemory dumps the memory of a process. Stop the process first to get a consistent dump.
func dumpMemory(pid int) (*memory, error) {
	dir := fmt.Sprintf("/proc/%d/", pid)
	maps, err := os.ReadFile(dir + "maps")
	if err != nil {
		return nil, err
	}
	mem, err := os.Open(dir + "mem")
	if err != nil {
		return nil, fmt.Errorf("the memory of another process cannot be read: run the tests as root with CAP_SYS_PTRACE: %w", err)
	}
	defer func() { _ = mem.Close() }() // read-only
	pages, err := os.Open(dir + "pagemap")
	if err != nil {
		return nil, err
	}
	defer func() { _ = pages.Close() }() // read-only
	m := &memory{pid: pid}
	lines := bufio.NewScanner(bytes.NewReader(maps))
	for lines.Scan() {
		// proc_pid_maps(5): begin-end perms offset device inode name
		var begin, end uint64
		fields := strings.Fields(lines.Text())
		if _, err := fmt.Sscanf(fields[0], "%x-%x", &begin, &end); err != nil {
			return nil, err
		}
		if strings.HasPrefix(fields[1], "rw") {
			if err := m.add(mem, pages, begin, end, strings.Join(fields[5:], " ")); err != nil {
				return nil, err
			}
		}
	}
	return m, nil
}

// add reads the pages that are present in a mapping.
func (m *memory) add(mem, pages *os.File, begin, end uint64, name string) error {
	page := uint64(os.Getpagesize())
	entries := make([]byte, (end-begin)/page*8)
	if _, err := pages.ReadAt(entries, int64(begin/page*8)); err != nil { // #nosec G115 -- below 2^47
		return fmt.Errorf("pagemap: %w", err)
	}
	const thereOrSwapped = 3 << 62
	zero := make([]byte, page)
	var last *pageRun
	buffer := make([]byte, page)
	for at := begin; at < end; at += page {
		if binary.NativeEndian.Uint64(entries[(at-begin)/page*8:])&thereOrSwapped == 0 {
			last = nil
			continue
		}
		if _, err := mem.ReadAt(buffer, int64(at)); err != nil { // #nosec G115 -- below 2^47
			last = nil
			continue // device memory
		}
		if bytes.Equal(buffer, zero) {
			last = nil
			continue
		}
		if last == nil {
			m.runs = append(m.runs, pageRun{begin: at, mapping: name})
			last = &m.runs[len(m.runs)-1]
		}
		last.data = append(last.data, buffer...)
		m.size += len(buffer)
	}
	return nil
}

// memoryLocation is where an encoded key was found in a memory dump.
type memoryLocation struct {
	form    string
	at      uint64
	mapping string
}

func (p memoryLocation) String() string {
	if p.mapping == "" {
		return fmt.Sprintf("%s at %#x", p.form, p.at)
	}
	return fmt.Sprintf("%s at %#x in %s", p.form, p.at, p.mapping)
}

func (m *memory) find(list []keyEncoding) (found []memoryLocation) {
	for _, r := range m.runs {
		for _, h := range find(r.data, list) {
			found = append(found, memoryLocation{h.form, r.begin + uint64(h.at), r.mapping}) // #nosec G115 -- an index
		}
	}
	return found
}

// heapSpan is larger than a daemon's Go heap and smaller than the heap's distance from kernel-placed mappings.
const heapSpan = 64 << 30

// heap locates the Go heap by searching for the runtime's copy of the environment, which contains a planted value. The
// kernel's copy is in the [stack] mapping.
func (m *memory) heap(planted []keyEncoding) (uint64, error) {
	var base uint64
	for _, p := range m.find(planted) {
		switch {
		case p.mapping != "" && !strings.HasPrefix(p.mapping, "[anon: Go"):
		case base == 0:
			base = p.at
		case !within(base, p.at):
			return 0, fmt.Errorf("what was planted is in two regions without a name, %#x and %#x", base, p.at)
		}
	}
	if base == 0 {
		return 0, errors.New("what was planted is not in the Go heap")
	}
	return base, nil
}

func within(heap, at uint64) bool { return max(heap, at)-min(heap, at) < heapSpan }

// children returns the PIDs of a process's children, or nil if it is not running.
func children(parent int) (list []int) {
	if parent <= 0 {
		return nil // PID 0 is the parent of the host's initial processes
	}
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return nil
	}
	for _, name := range stats {
		raw, err := os.ReadFile(name)
		if err != nil {
			continue // the process has exited
		}
		// proc_pid_stat(5): pid (name) state ppid ...; the name may contain any character.
		fields := strings.Fields(string(raw[bytes.LastIndexByte(raw, ')')+1:]))
		if len(fields) < 2 || fields[0] == "Z" || fields[1] != strconv.Itoa(parent) {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(name))); err == nil {
			list = append(list, pid)
		}
	}
	return list
}
