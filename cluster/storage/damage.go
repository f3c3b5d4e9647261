package storage

import (
	"errors"
	"fmt"
)

var (
	// ErrDamaged means that data on disk is corrupt. The wrapping error names the damaged item.
	ErrDamaged = errors.New("damaged")
	// ErrWrongKey means that the directory was written under a different storage key or cluster ID.
	ErrWrongKey = errors.New("wrong storage key")
	// ErrLogConflict means that the leader's log lacks entries that this node knows to be committed, because other
	// nodes were rolled back.
	ErrLogConflict = errors.New("the leader's log conflicts with committed entries")
	// ErrInUse means that another process, or another node in this process, has the directory open.
	ErrInUse = errors.New("in use")
)

const damageAdvice = "nothing was changed: keep a copy of the data directory, check the disk, and restore the whole " +
	"directory from a copy taken before the damage"

// Damaged returns an ErrDamaged that names the damaged item and the symptom, and advises the operator.
func Damaged(what, how string) error {
	return fmt.Errorf("%s is %w: %s; %s", what, ErrDamaged, how, damageAdvice)
}

// RecoverDamage converts a library's panic on corrupt data into an ErrDamaged. Functions that read from the stores call
// it in a defer statement.
func RecoverDamage(what string, err *error) {
	if r := recover(); r != nil {
		*err = Damaged(what, fmt.Sprintf("read failed: %v", r))
	}
}
