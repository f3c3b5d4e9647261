// The library's lifecycle: loading, locking, configuration, forks and finalization.
#include "module.h"

#include <errno.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>

#ifndef CONFIG_FILE
#define CONFIG_FILE "/etc/cryptoserve/pkcs11.yaml"
#endif

struct library library;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char message[1536];
static __thread pid_t forking; // the parent process, while this thread holds the lock for a fork

void lock(void) { pthread_mutex_lock(&mutex); }

void unlock(void) { pthread_mutex_unlock(&mutex); }

static void before_fork(void) {
	lock();
	forking = getpid();
}

static void after_fork_in_parent(void) {
	forking = 0;
	unlock();
}

static void after_fork_in_child(void) {
	if (!forking)
		return;
	forking = 0;
	channels_forget_after_fork();
	if (!library.config.slots) // another thread was still configuring the helper
		helper_release();
	library.forked = true;
	unlock();
}

struct guard enter(const char *function) {
	struct guard guard = {.function = function};
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &guard.cancel_state);
	if (forking && forking != getpid()) // the caller is a fork handler that runs before the library's
		after_fork_in_child();
	lock();
	return guard;
}

// leave logs after it has released the lock, because standard error may block.
void leave(struct guard *guard) {
	char copy[sizeof message];
	strcpy(copy, message);
	message[0] = 0;
	unlock();
	if (copy[0])
		log_write(guard->function, copy);
	pthread_setcancelstate(guard->cancel_state, NULL);
}

CK_RV report(CK_RV code, const char *format, ...) {
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(message, sizeof message, format, arguments);
	va_end(arguments);
	return code;
}

CK_RV output_size(const void *out, CK_ULONG *size, CK_ULONG needed) {
	if (!size)
		return CKR_ARGUMENTS_BAD;
	CK_ULONG available = out ? *size : needed;
	*size = needed;
	if (available < needed)
		return report(CKR_BUFFER_TOO_SMALL, "the buffer is too small: length %lu, need %lu", available, needed);
	return CKR_OK;
}

// finalize keeps the helper, because the next C_Initialize may run in a process that cannot start one.
static void finalize(void) {
	for (CK_SLOT_ID slot = 0; slot < library.config.slots; slot++)
		session_close_all(slot);
	handle_free_all();
	channels_close();
	library.initialized = false;
	library.finalizations++;
}

// glibc removes the fork handlers when it unloads the library.
__attribute__((constructor)) static void load(void) {
	helper_locate();
	pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

// unload also runs at exit, when other threads may still be in the library.
__attribute__((destructor)) static void unload(void) {
	if (pthread_mutex_trylock(&mutex))
		return;
	if (channels_unload()) {
		finalize();
		helper_release();
		library.config.slots = 0;
		buffer_free(&library.encoded);
	}
	unlock();
}

static const char *variable(const char *name) {
	const char *value = secure_getenv(name);
	return value ? value : "";
}

// configure has the helper resolve the configuration, unless an earlier initialization has done so.
static CK_RV configure(void) {
	if (library.config.slots)
		return CKR_OK;
	const char *file = variable("CRYPTOSERVE_PKCS11_CONFIG");
	const char *context = variable("CRYPTOSERVE_CONTEXT");
	if (!*file && !*context && access(CONFIG_FILE, F_OK) && errno == ENOENT)
		return CKR_OK; // p11-kit loads the module into programs that do not use it
	char directory[PATH_MAX];
	if (!getcwd(directory, sizeof directory))
		strcpy(directory, "/");
	const char *sources[] = {
		directory, CONFIG_FILE, file, variable("CRYPTOSERVE_SERVER"), variable("CRYPTOSERVE_CA"), context,
	};
	CALL(call);
	call_begin(&call, OP_CONFIGURE, 0, SPAN(NULL, 0));
	for (size_t i = 0; i < COUNT(sources); i++)
		put_bytes(&call.request, SPAN(sources[i], strlen(sources[i])));
	TRY(call_run(&call));
	if (library.initialized || library.config.slots) // another thread was faster
		return CKR_OK;
	if (!buffer_set(&library.encoded, call.result))
		return CKR_HOST_MEMORY;
	if (!decode_configuration(buffer_span(&library.encoded), &library.config)) {
		library.config.slots = 0;
		return invalid_response();
	}
	log_set_file(library.config.log_file);
	return CKR_OK;
}

static CK_RV check_arguments(const CK_C_INITIALIZE_ARGS *args) {
	if (!args)
		return CKR_OK;
	int callbacks = !!args->CreateMutex + !!args->DestroyMutex + !!args->LockMutex + !!args->UnlockMutex;
	if (args->pReserved || (callbacks != 0 && callbacks != 4))
		return CKR_ARGUMENTS_BAD;
	return callbacks && !(args->flags & CKF_OS_LOCKING_OK) ? CKR_CANT_LOCK : CKR_OK;
}

CK_RV C_Initialize(CK_VOID_PTR args) {
	LOCK;
	TRY(check_arguments(args));
	if (library.initialized && library.forked)
		finalize();
	library.forked = false;
	CK_RV code = library.initialized ? CKR_OK : configure();
	if (library.initialized)
		return CKR_CRYPTOKI_ALREADY_INITIALIZED;
	if (!library.config.slots)
		helper_release();
	if (code != CKR_OK)
		return code == CKR_HOST_MEMORY ? code : CKR_GENERAL_ERROR;
	library.initialized = true;
	return CKR_OK;
}

CK_RV C_Finalize(CK_VOID_PTR reserved) {
	ENTER;
	if (reserved)
		return CKR_ARGUMENTS_BAD;
	finalize();
	return CKR_OK;
}
