// Random bytes. They come from the host's kernel, so they need no login, helper or device file. OpenDNSSEC ignores a
// failure of C_GenerateRandom, and would loop forever if an outage could cause one.
#include "module.h"

#include <errno.h>

enum { MAX_ENTROPY = 256 }; // bytes per call of getentropy

// fill returns 0 or an errno value.
static int fill(CK_BYTE *out, CK_ULONG size) {
	while (size) {
		size_t part = size < MAX_ENTROPY ? size : MAX_ENTROPY;
		if (getentropy(out, part))
			return errno;

		out += part;
		size -= part;
	}
	return 0;
}

CK_RV C_GenerateRandom(CK_SESSION_HANDLE handle, CK_BYTE_PTR out, CK_ULONG size) {
	ENTER_SESSION(handle);
	if (size && !out)
		return CKR_ARGUMENTS_BAD;

	unlock(); // a long request must not delay the signatures of other threads
	int error = fill(out, size);
	lock();

	if (error)
		return report(CKR_FUNCTION_FAILED, "getrandom failed: %s; allow that system call", strerror(error));
	return CKR_OK;
}

CK_RV C_SeedRandom(CK_SESSION_HANDLE handle, CK_BYTE_PTR seed, CK_ULONG size) {
	ENTER_SESSION(handle);
	if (size && !seed)
		return CKR_ARGUMENTS_BAD;
	return CKR_RANDOM_SEED_NOT_SUPPORTED;
}
