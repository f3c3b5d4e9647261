package clustertest

import "runtime"

// The main thread cannot exit, so lock it to the main goroutine to keep onOwnThread from using it.
func init() { runtime.LockOSThread() }

// onOwnThread runs f on a thread that exits when f returns, so f may change the thread's namespaces and seccomp filter.
// Processes started by f inherit both. With Pdeathsig, they die when f returns or the test exits.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		done <- f()
	}()
	return <-done
}
