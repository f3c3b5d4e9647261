package state

import "cmp"

// Scratch is temporary storage for imported keys that do not fit in memory. Add appends a frame (a chunk of encoded
// records), and the frames can be read once Complete has been called.
type Scratch interface {
	Frames
	Add(frame []byte) error
	Complete() error
}

// spillBytes is the size in bytes of each chunk of imported keys that a spillWriter writes to temporary storage. It is
// also the most that a spillWriter buffers.
const spillBytes = 64 << 10

// spillWriter loads imported keys, in order, into a state. If their total size exceeds spillBytes, they are stored in a
// temporary file (a Scratch) instead of in memory.
type spillWriter struct {
	newScratch func() (Scratch, error)
	scratch    Scratch // nil until the first flush
	loader     *Loader
	frame      []byte
}

func (s *spillWriter) add(encoded []byte) error {
	if len(s.frame) > 0 && len(s.frame)+len(encoded) > spillBytes {
		if err := s.flush(); err != nil {
			return err
		}
	}

	s.frame = append(s.frame, encoded...)
	return nil
}

func (s *spillWriter) flush() (err error) {
	if s.scratch == nil {
		s.scratch, err = s.newScratch()
		if err != nil {
			return err
		}
	}

	if _, leave, err := s.loader.LoadFrame(s.frame); err != nil || !leave {
		return cmp.Or(err, errMixedFrame)
	}

	err = s.scratch.Add(s.frame)
	s.frame = s.frame[:0]
	return err
}

// finish stores any buffered imported keys. If a temporary file was used, it gives the state access to that file.
func (s *spillWriter) finish() error {
	if len(s.frame) == 0 {
		return nil
	}

	if s.scratch == nil { // few enough to keep in memory
		_, err := DecodeItems(s.loader.txn, s.frame)
		s.frame = nil
		return err
	}

	if err := s.flush(); err != nil {
		return err
	}
	if err := s.scratch.Complete(); err != nil {
		return err
	}

	s.loader.AttachFrames(s.scratch, func(error) {}) // callers check View.DiskKeyError
	return nil
}
