package storage

import (
	"crypto/rand"
	"errors"
	"io"
	"os"

	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/sensitive"
)

// Scratch is temporary storage for data that does not fit in memory. It writes chunks (frames) to an unlinked file,
// encrypted under an ephemeral key, so nothing readable remains after a power failure or on a stolen disk. The file is
// released when the Scratch is garbage collected.
type Scratch struct {
	file    *os.File
	writer  *seal.FrameWriter
	frames  *seal.FrameFile // set by Complete
	key     *seal.Key
	offsets []int64
	end     int64
}

// NewScratch creates a Scratch in dir.
func NewScratch(dir string) (*Scratch, error) {
	file, err := os.CreateTemp(dir, "scratch-") // mode 0600
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	random := make([]byte, seal.KeyBytes)
	_, _ = rand.Read(random) // never returns an error
	s := &Scratch{file: file, end: seal.StreamIDBytes}
	if s.key, err = seal.New(sensitive.New(random)); err == nil {
		s.writer, err = seal.NewFrameWriter(file, s.key, nil)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return s, nil
}

// Add appends a frame.
func (s *Scratch) Add(content []byte) error {
	if err := s.writer.Write(content, false); err != nil {
		return err
	}
	s.offsets = append(s.offsets, s.end)
	s.end += int64(len(content) + seal.FrameOverhead)
	return nil
}

// Complete finishes writing and makes the frames readable.
func (s *Scratch) Complete() error {
	if err := s.writer.Write(nil, true); err != nil {
		return err
	}
	size, err := s.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	s.frames, err = seal.OpenFrames(s.file, size, s.key, nil)
	return err
}

// Frame returns frame i, numbered from 0.
func (s *Scratch) Frame(i int) ([]byte, error) {
	content, _, err := s.frames.From(uint64(i), s.offsets[i]).Next() //nolint:gosec // not negative
	return content, err
}
