//go:build !unix

package main

// writesBefore returns false, because descriptors have no paths on these systems.
func writesBefore(int, int64) bool { return false }
