package main

import (
	"debug/elf"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// TestConfinedWorkers runs testdata/workers.c with AddressSanitizer and UBSan.
func TestConfinedWorkers(t *testing.T) {
	for confinement, log := range map[string]string{
		"change_root":     "", // the log file is out of reach
		"limit_processes": "",
		"deny_exec":       "reload or restart the application",
		"kill_on_clone":   "timed out",
		"starve_helpers":  "timed out",
	} {
		t.Run(confinement, func(t *testing.T) {
			s := newSite(t, sanitizedLibrary, "")
			if confinement == "change_root" {
				probe := exec.Command("true")
				probe.SysProcAttr = &syscall.SysProcAttr{Chroot: "/"}
				testenv.Require(t, probe.Run())
			}

			s.runHost("workers", confinement)
			s.wantLog(log)
		})
	}
}

// TestHostWithOwnAllocator omits AddressSanitizer, which needs its own allocator and rejects RTLD_DEEPBIND.
func TestHostWithOwnAllocator(t *testing.T) {
	testenv.Slow(t)
	noError(t, buildHost("allocator"))

	withUBSan := func() (string, error) {
		return buildLibrary("undefined.so", slices.Concat(sanitizers, []string{"-fno-sanitize=address"})...)
	}
	for name, library := range map[string]func() (string, error){"release": releaseLibrary, "UBSan": withUBSan} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, library, "")
			s.runHost("allocator", "deepbind")
			s.wantLog("invalid or closed")
		})
	}
}

// TestLibraryImports keeps out the libc functions whose result the caller must free; see module/module.h.
func TestLibraryImports(t *testing.T) {
	const (
		allocator = "calloc free malloc realloc "
		// These free what they allocate, if realpath and getcwd get a buffer. testdata/allocator.c reaches them.
		selfContained = `cxa_finalize getcwd gmtime_r posix_spawn realpath register_atfork snprintf strerror strftime
			tdestroy tls_get_addr tsearch vsnprintf `
		allocationFree = `access clock_gettime close dladdr errno_location explicit_bzero fcntl fstat getentropy getpid
			getrandom kill memchr memcmp memcpy memmove memset open poll progname program_invocation_short_name
			pthread_mutex_lock pthread_mutex_trylock pthread_mutex_unlock pthread_setcancelstate pthread_sigmask recv
			secure_getenv send sendmsg shutdown sigaddset sigemptyset sigfillset sigismember sigpending sigtimedwait
			socketpair stack_chk_fail stack_chk_guard stpcpy strcpy strlen strrchr tfind time waitpid write`
	)
	reviewed := strings.Fields(allocator + selfContained + allocationFree)

	file := must(elf.Open(newSite(t, releaseLibrary, "").path(libraryName)))
	defer file.Close()

	for _, symbol := range must(file.ImportedSymbols()) {
		name := strings.TrimSuffix(strings.TrimLeft(symbol.Name, "_"), "_chk")
		if strings.HasPrefix(name, "posix_spawn") {
			name = "posix_spawn"
		}

		if !slices.Contains(reviewed, name) {
			t.Errorf("the library imports %s; list it only if no memory changes owner in the call", symbol.Name)
		}
	}
}
