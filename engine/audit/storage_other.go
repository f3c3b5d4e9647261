//go:build !linux

package audit

import (
	"errors"
	"os"
	"time"
)

// Portable fallbacks for development on other operating systems. They are slower but no less durable.

func datasync(f *os.File) error { return f.Sync() }

func allocate(*os.File, int64) error { return nil }

func dropCache(*os.File) error { return nil }

func isLastReference(*os.File) bool { return false }

// Space always returns errors.ErrUnsupported on this platform.
func Space(string) (free, total int64, err error) { return 0, 0, errors.ErrUnsupported }

// threadTime approximates thread CPU time with wall-clock time, which overestimates it.
func threadTime() time.Duration { return time.Duration(time.Now().UnixNano()) }
