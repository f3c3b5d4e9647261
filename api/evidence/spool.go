package evidence

import (
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
)

const (
	spoolPartitions = 256
	// spoolBlockBytes is how much of a partition stays in memory.
	spoolBlockBytes = 32 << 10
)

// spool stores entries of equal length in partitions, and moves them to a temporary file as they accumulate. The zero
// value is ready for use, and must be closed.
type spool struct {
	partitions [spoolPartitions]spoolPartition
	file       *os.File // nil until a block is full
	unlinked   bool
	size       int64
	err        error // the first failure, after which entries are missing
}

type spoolPartition struct {
	blocks []spoolBlock
	rest   []byte
}

type spoolBlock struct {
	offset int64
	length int
}

func (s *spool) add(partition byte, entry []byte) {
	p := &s.partitions[partition]
	if len(p.rest)+len(entry) > spoolBlockBytes {
		s.fail(s.flush(p))
		p.rest = p.rest[:0]
	}
	p.rest = append(p.rest, entry...)
}

func (s *spool) flush(p *spoolPartition) error {
	if s.file == nil {
		file, err := os.CreateTemp("", "cryptoserve-reads-")
		if err != nil {
			return err
		}
		s.file = file
		s.unlinked = os.Remove(file.Name()) == nil // an interruption then leaves nothing; Windows does not allow it
	}

	if _, err := s.file.WriteAt(p.rest, s.size); err != nil {
		return err
	}
	p.blocks = append(p.blocks, spoolBlock{s.size, len(p.rest)})
	s.size += int64(len(p.rest))
	return nil
}

func (s *spool) fail(err error) {
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("use a temporary file: %w; set TMPDIR to a directory with free space", err)
	}
}

// entries yields the entries of a partition, which have the given length. Each is valid until the next one.
func (s *spool) entries(partition, length int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for block := range s.blocks(&s.partitions[partition]) {
			for entry := range slices.Chunk(block, length) {
				if !yield(entry) {
					return
				}
			}
		}
	}
}

func (s *spool) blocks(p *spoolPartition) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var buffer []byte
		for _, block := range p.blocks {
			buffer = slices.Grow(buffer[:0], block.length)[:block.length]
			_, err := s.file.ReadAt(buffer, block.offset)
			if s.fail(err); err != nil || !yield(buffer) {
				return
			}
		}
		yield(p.rest)
	}
}

func (s *spool) close() error {
	if s.file == nil {
		return nil
	}

	err := s.file.Close()
	if !s.unlinked {
		err = errors.Join(err, os.Remove(s.file.Name()))
	}
	return err
}
