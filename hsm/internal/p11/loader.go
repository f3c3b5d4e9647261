package p11

/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

// cs_open loads a library permanently. It returns NULL, or the loader's message, which the caller must free. The message
// belongs to the thread, so it must be read in the same call.
static char *cs_open(const char *path, int *is_module) {
	void *library = dlopen(path, RTLD_LAZY);
	if (library == NULL) return strdup(dlerror());
	*is_module = dlsym(library, "C_GetFunctionList") != NULL;
	if (!*is_module) dlclose(library);
	return NULL;
}
*/
import "C"

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"unsafe"

	"github.com/miekg/pkcs11"
)

// open is pkcs11.New with an error that gives the cause.
func open(path string) (*pkcs11.Ctx, error) {
	name := C.CString(path)
	defer C.free(unsafe.Pointer(name))

	var isModule C.int
	if message := C.cs_open(name, &isModule); message != nil {
		defer C.free(unsafe.Pointer(message))
		return nil, loaderError(path, C.GoString(message))
	}
	if isModule == 0 {
		return nil, errors.New("the library does not export C_GetFunctionList; name the vendor's PKCS#11 library instead")
	}

	ctx := pkcs11.New(path)
	if ctx == nil || functionList(ctx) == nil {
		return nil, errors.New("its C_GetFunctionList failed; check the configuration and the log of the vendor's client")
	}
	return ctx, nil
}

// loaderError adds the fix to a message of the dynamic loader.
func loaderError(path, message string) error {
	if isForeign(path) { // glibc reports such a file as missing
		return fmt.Errorf("it is built for another CPU architecture (%s); install the vendor's library for %s",
			message, runtime.GOARCH)
	}
	return fmt.Errorf("%s; check that the module and the libraries it needs are installed, are built for this "+
		"system, and are readable by that account", message)
}

// elfMachines holds the e_machine values of the supported architectures; see elf(5).
var elfMachines = map[string]uint16{"amd64": 62, "arm64": 183}

// isForeign reports whether path is an ELF file for another architecture.
func isForeign(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // read-only

	var header struct {
		Magic   [4]byte
		Class   byte
		_       [13]byte
		Machine uint16
	}
	if err := binary.Read(file, binary.NativeEndian, &header); err != nil {
		return false
	}

	const class64 = 2
	machine, known := elfMachines[runtime.GOARCH]
	isNative := header.Class == class64 && header.Machine == machine
	return known && string(header.Magic[:]) == "\x7fELF" && !isNative
}

// openError names the account, because a module that loads in root's shell may be out of the service's reach.
func openError(path string, cause error) error {
	account := strconv.Itoa(os.Geteuid())
	if u, err := user.LookupId(account); err == nil {
		account = u.Username
	}
	return fmt.Errorf("cannot open PKCS#11 module %s as user %s: %w", path, account, cause)
}
