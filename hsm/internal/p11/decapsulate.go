package p11

/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>
#include <stdlib.h>
#include "functions.h"

// This matches CK_INTERFACE.
typedef struct {
	char *name;
	cs_function_list *list;
	cs_word flags;
} cs_interface;

// cs_find_list returns the result of C_GetFunctionList in a module that stays loaded, or NULL.
static void *cs_find_list(const char *path) {
	void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD), *list = NULL;
	if (library == NULL) return NULL;
	cs_word (*get)(void **) = dlsym(library, "C_GetFunctionList");
	if (get == NULL || get(&list) != 0) list = NULL;
	dlclose(library);
	return list;
}

// cs_find_list_3_2 returns the PKCS#11 3.2 function list of a module that stays loaded, or NULL.
static void *cs_find_list_3_2(const char *path) {
	void *library = dlopen(path, RTLD_LAZY | RTLD_NOLOAD);
	if (library == NULL) return NULL;
	cs_word (*get)(const char *, unsigned char *, cs_interface **, cs_word) = dlsym(library, "C_GetInterface");
	unsigned char version[] = {3, 2};
	cs_interface *found = NULL;
	if (get == NULL || get("PKCS 11", version, &found, 0) != 0) found = NULL;
	dlclose(library);
	if (found == NULL || found->list == NULL) return NULL;
	if (found->list->version[0] != 3 || found->list->version[1] < 2) return NULL; // an older list is too short
	return found->list->functions[CS_DECAPSULATE_KEY] == NULL ? NULL : found->list;
}

static cs_word cs_decapsulate(void *list, cs_word session, void *mechanism, cs_word key, void *attributes,
		cs_word count, void *ciphertext, cs_word length, cs_word *secret) {
	cs_word (*decapsulate)(cs_word, void *, cs_word, void *, cs_word, void *, cs_word, cs_word *) =
		((cs_function_list *)list)->functions[CS_DECAPSULATE_KEY];
	return decapsulate(session, mechanism, key, attributes, count, ciphertext, length, secret);
}
*/
import "C"

import (
	"unsafe"

	"github.com/miekg/pkcs11"
)

// findFunctions32 returns the module's PKCS#11 3.2 function list, or nil if it has none that shares the sessions of
// miekg/pkcs11. C_GetInfo is no guide: NSS reports 2.40 and has the list, and SoftHSM 2.7.0 reports 3.2 and lacks it.
func (l *Library) findFunctions32() unsafe.Pointer {
	path := C.CString(l.path)
	defer C.free(unsafe.Pointer(path))

	if C.cs_find_list(path) != l.functions { // each caller gets its own instance of the module
		return nil
	}
	return C.cs_find_list_3_2(path)
}

// DecapsulateKey is C_DecapsulateKey.
func (l *Library) DecapsulateKey(s pkcs11.SessionHandle, m Mechanism, key pkcs11.ObjectHandle, ciphertext []byte,
	template []*pkcs11.Attribute) (pkcs11.ObjectHandle, error) {
	list := l.functions32()
	if list == nil {
		return 0, pkcs11.Error(pkcs11.CKR_FUNCTION_NOT_SUPPORTED)
	}
	c := m.inC()
	defer c.free()
	var attributes []byte
	for _, a := range template {
		attributes = append(attributes, words(a.Type, c.address(a.Value), uint(len(a.Value)))...)
	}
	var secret C.cs_word
	code := C.cs_decapsulate(list, C.cs_word(s), c.pointer(), C.cs_word(key), c.copy(attributes),
		C.cs_word(len(template)), c.copy(ciphertext), C.cs_word(len(ciphertext)), &secret)
	if code != pkcs11.CKR_OK {
		return 0, pkcs11.Error(code)
	}
	return pkcs11.ObjectHandle(secret), nil
}
