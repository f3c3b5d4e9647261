package state

import "cmp"

// Scratch is temporary storage for imported keys that do not fit in memory. Add appends a frame (a chunk of encoded
// records), and the frames can be read once Complete has been called.
type Scratch interface {
	Frames
	Add(frame []byte) error
	Complete() error
}

// spillBytes is the size of a spilled frame, and so the most that a spillWriter buffers.
const spillBytes = 64 << 10

// spillWriter loads imported keys, in order, into a state. If they exceed one frame, they are written to a Scratch
// instead of memory.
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
		if s.scratch, err = s.newScratch(); err != nil {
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

// finish loads or flushes any buffered keys and attaches the Scratch to the state.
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
