// Declarations that the library's files share; see ../DESIGN.md.
//
// One lock guards all state. Every entry point takes it with ENTER. Only call_run and C_GenerateRandom release it in
// between, so a pointer to a session or an object is invalid after a call to the helper.
//
// Never free memory that libc has allocated, as strdup and reallocarray do. Under RTLD_DEEPBIND, the library calls
// libc's allocator, while libc calls the host's.
#pragma once

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

#pragma GCC visibility push(default) // exports the C_ functions
#include <pkcs11go.h>
#pragma GCC visibility pop

#include "codec.h"

// From PKCS#11 3.0.
#define CKK_EC_EDWARDS 0x40UL
#define CKM_EC_EDWARDS_KEY_PAIR_GEN 0x1055UL
#define CKM_EDDSA 0x1057UL

#define MAX_PIN 4096
#define COUNT(array) (sizeof(array) / sizeof *(array))
#define SPAN(pointer, length) ((struct span){(const uint8_t *)(pointer), (length), false})
#define CLEANUP(function) __attribute__((cleanup(function)))

// TRY returns the result of an expression unless it is CKR_OK.
#define TRY(expression) \
	do { \
		CK_RV tried = (expression); \
		if (tried != CKR_OK) \
			return tried; \
	} while (0)

// LOCK holds the lock until the function returns. ENTER also requires an initialized library.
#define LOCK CLEANUP(leave) struct guard guard = enter(__func__)
#define ENTER \
	LOCK; \
	if (!library.initialized) \
	return CKR_CRYPTOKI_NOT_INITIALIZED

// ENTER_SESSION declares the variable "session".
#define ENTER_SESSION(handle) \
	ENTER; \
	struct session *session; \
	TRY(session_get(handle, &session))

// library.c

struct library {
	bool initialized, forked;
	unsigned long finalizations;
	struct buffer encoded; // backs config; never changes once it is set
	struct configuration config;
};
extern struct library library;

struct guard {
	const char *function;
	int cancel_state;
};
struct guard enter(const char *function);
void leave(struct guard *guard);
void lock(void);
void unlock(void);
// report returns code, and has the message logged when the entry point returns.
CK_RV report(CK_RV code, const char *format, ...) __attribute__((format(printf, 2, 3)));
// output_size applies PKCS#11 section 5.2 to an output of "needed" elements. It also succeeds if out is NULL.
CK_RV output_size(const void *out, CK_ULONG *size, CK_ULONG needed);

// log.c

void log_set_file(struct span path);
void log_write(const char *function, const char *message);

// channel.c

enum operation {
	OP_CONFIGURE = 1, OP_LOGIN, OP_FIND, OP_DIGEST, OP_SIGN, OP_GENERATE, OP_CREATE, OP_SET, OP_DESTROY, OP_FIND_PUBLIC,
};

struct call {
	enum operation operation;
	struct buffer request, response;
	struct span result;
	bool resent; // an earlier attempt may have taken effect
};
#define CALL(name) CLEANUP(call_free) struct call name = {0}
void call_begin(struct call *call, enum operation operation, CK_SLOT_ID slot, struct span pin);
CK_RV call_run(struct call *call);
void call_free(struct call *call);
CK_RV invalid_response(void);
// channels_close also interrupts the calls that are in progress.
void channels_close(void);
void channels_forget_after_fork(void);
// channels_unload returns false if a call is in progress.
bool channels_unload(void);

// helper.c

// The inode detects that the host has closed the descriptor, whose number may now belong to another file.
struct endpoint {
	int fd;
	ino_t inode;
};
bool endpoint_is_open(struct endpoint e);
void endpoint_close(struct endpoint *e);

struct helper {
	char path[PATH_MAX];
	unsigned long generation; // changes with the control socket
	bool silent;              // the latest call timed out
};
extern struct helper helper;

void helper_locate(void);
// helper_connect opens a channel, and returns 0 or an errno value. If it starts a process, the caller reaps *launcher.
int helper_connect(struct endpoint *channel, pid_t *launcher);
void helper_responded(void);
// helper_set_aside makes helper_connect start a new helper, and return to this one if that fails.
void helper_set_aside(void);
// helper_release makes the helper exit, unless another process shares it.
void helper_release(void);

// token.c

struct mechanism {
	CK_MECHANISM_TYPE type;
	CK_KEY_TYPE key_type;
	CK_FLAGS function;
	CK_MECHANISM_TYPE hash; // 0 if the mechanism does not hash
	bool pss;
};
const struct mechanism *mechanism_get(CK_MECHANISM_TYPE type, CK_FLAGS function);
CK_RV slot_check(CK_SLOT_ID slot);

// session.c

struct signing {
	const struct mechanism *mechanism; // NULL if no operation is active
	CK_MECHANISM_TYPE hash;
	CK_ULONG size;
	bool multipart;
	struct buffer key, state, pending; // the key's reference, the helper's hash state, and input that it has not seen
};

struct search {
	bool active;
	struct buffer handles;
	size_t offset;
};

struct session {
	struct session *next;
	CK_SESSION_HANDLE handle;
	CK_SLOT_ID slot;
	CK_FLAGS flags;
	struct signing signing;
	struct search search;
};
CK_RV session_get(CK_SESSION_HANDLE handle, struct session **out);
CK_RV session_check_writable(const struct session *session);
CK_ULONG session_count(CK_SLOT_ID slot, CK_FLAGS flags);
void session_close_all(CK_SLOT_ID slot);
bool logged_in(CK_SLOT_ID slot);
void session_call_begin(struct call *call, enum operation operation, const struct session *session);
// session_call_run runs the call. If it succeeds, *session is valid again, and has the same login as before.
CK_RV session_call_run(struct call *call, struct session **session);

// handles.c

struct table_entry {
	CK_OBJECT_HANDLE handle; // CK_INVALID_HANDLE after a deletion or logout
	CK_SLOT_ID slot;
	size_t index;
	struct buffer encoded; // backs object
	struct object object;
};
CK_RV handle_add(CK_SLOT_ID slot, struct span encoded, CK_OBJECT_HANDLE *out);
CK_RV handle_get(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle, struct table_entry **out);
void handle_invalidate(CK_OBJECT_HANDLE handle);
void handle_invalidate_private(CK_SLOT_ID slot);
void handle_free_all(void);
// attribute_contains reports whether an attribute is a CK_ULONG, or an array of them, that includes the value.
bool attribute_contains(const struct object *object, CK_ATTRIBUTE_TYPE type, CK_ULONG value);

// sign.c

void signing_free(struct signing *signing);
