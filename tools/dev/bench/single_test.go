package bench

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

// goalSize is the plaintext size in bytes at which the goals for single requests are measured. manyCallers is the
// number of connections in the high-concurrency benchmarks.
const (
	goalSize    = 32
	manyCallers = 64
)

// single compares the daemon with the bare server on single (non-batch) encrypt and decrypt requests.
func (s *bench) single(b *testing.B) {
	for _, size := range s.sizes {
		s.calls(b, size)
		if size == goalSize && !s.bareOnly {
			s.manyConnections(b)
		}
	}
}

// manyConnections compares the daemon with the bare server on encrypt requests over manyCallers connections.
func (s *bench) manyConnections(b *testing.B) {
	bare := &row{name: "bare", load: encryptLoad(b, s.bare, goalSize), connections: manyCallers}
	rows := []*row{bare}
	for _, mode := range auditModes {
		rows = append(rows, &row{name: mode, load: encryptLoad(b, s.daemons[mode], goalSize), connections: manyCallers})
	}
	s.take(b, s.rounds, s.slice, rows...)
	for _, r := range rows {
		show(b, fmt.Sprintf("%dB-%d/encrypt/%s", goalSize, manyCallers, r.name), compared(r, bare, "bare"))
	}
}

func (s *bench) calls(b *testing.B, size int) {
	rows := []*row{{name: "encrypt/bare", load: encryptLoad(b, s.bare, size)}}
	for _, mode := range slices.Sorted(maps.Keys(s.daemons)) {
		encrypt := &row{name: "encrypt/" + mode, load: encryptLoad(b, s.daemons[mode], size)}
		decrypt := &row{name: "decrypt/" + mode, load: decryptLoad(b, s.daemons[mode], size)}
		if other := s.beside[mode]; other != nil {
			encrypt.beside = &row{name: encrypt.name + "-beside", load: encryptLoad(b, other, size)}
			decrypt.beside = &row{name: decrypt.name + "-beside", load: decryptLoad(b, other, size)}
			rows = append(rows, encrypt.beside, decrypt.beside)
		}
		rows = append(rows, encrypt, decrypt)
	}
	s.take(b, s.rounds, s.slice, rows...)
	for _, r := range rows {
		m := compared(r, rows[0], "bare")
		if r.beside != nil {
			maps.Copy(m, compared(r, r.beside, "beside"))
		}
		show(b, fmt.Sprintf("%dB/%s", size, r.name), m)
	}
}
