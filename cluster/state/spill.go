package state

import "cmp"

// Scratch is a place for frames outside of memory. They can be read once it is complete.
type Scratch interface {
	Frames
	Add(frame []byte) error
	Complete() error
}

// spillBytes is how long the frames are that a spill makes, and how much it keeps in memory.
const spillBytes = 64 << 10

// spillWriter takes keys of imported deployments, in order, for a state that has no memory for all. If they fill a frame they go to a Scratch.
type spillWriter struct {
	newScratch func() (Scratch, error)
	scratch    Scratch // nil until there is a frame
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

// finish completes what add was given since the last time, if anything.
func (s *spillWriter) finish() error {
	if len(s.frame) == 0 {
		return nil
	}
	if s.scratch == nil { // they are few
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
	s.loader.AttachFrames(s.scratch, func(error) {}) // who uses the state asks Unreadable
	return nil
}
