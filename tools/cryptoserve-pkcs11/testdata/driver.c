// Calls the library as Go cannot: driver SCENARIO LIBRARY HELPER PIN, or driver mutate FILE.
#include <pthread.h>
#include <spawn.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "codec.h"
#include "host.h"

static void arguments(void) {
	CK_ULONG n = 0;
	CK_BYTE out[64];
	WANT(p->C_GetFunctionList(NULL), CKR_ARGUMENTS_BAD);
	WANT(p->C_GetSlotList(0, NULL, &n), CKR_CRYPTOKI_NOT_INITIALIZED);
	WANT(p->C_Initialize(&(CK_C_INITIALIZE_ARGS){.pReserved = &n}), CKR_ARGUMENTS_BAD);
	start();
	CK_RV codes[] = {
		p->C_Finalize(&n), p->C_GetInfo(NULL), p->C_GetSlotList(0, NULL, NULL), p->C_GetSlotInfo(0, NULL),
		p->C_GetTokenInfo(0, NULL), p->C_GetMechanismList(0, NULL, NULL), p->C_GetMechanismInfo(0, CKM_ECDSA, NULL),
		p->C_OpenSession(0, CKF_SERIAL_SESSION, NULL, NULL, NULL), p->C_GetSessionInfo(session, NULL),
		p->C_Login(session, CKU_USER, NULL, 4), p->C_CreateObject(session, NULL, 1, &n),
		p->C_CopyObject(session, key, NULL, 0, NULL), p->C_GetObjectSize(session, key, NULL),
		p->C_GetAttributeValue(session, key, NULL, 1), p->C_SetAttributeValue(session, key, NULL, 1),
		p->C_FindObjectsInit(session, NULL, 1), p->C_FindObjects(session, NULL, 1, &n),
		p->C_SignInit(session, NULL, key), p->C_GenerateKeyPair(session, NULL, NULL, 0, NULL, 0, &n, &n),
		p->C_GenerateRandom(session, NULL, 1), p->C_SeedRandom(session, NULL, 1),
	};
	for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
		WANT(codes[i], CKR_ARGUMENTS_BAD);
	WANT(p->C_FindObjectsInit(session, &(CK_ATTRIBUTE){CKA_ID, NULL, 4}, 1), CKR_ATTRIBUTE_VALUE_INVALID);
	WANT(p->C_FindObjectsInit(session, &(CK_ATTRIBUTE){CKA_ID, out, ~0UL}, 1), CKR_ATTRIBUTE_VALUE_INVALID);
	WANT(p->C_SignInit(session, &(CK_MECHANISM){CKM_ECDSA, NULL, 8}, key), CKR_MECHANISM_PARAM_INVALID);
	OK(p->C_GenerateRandom(session, NULL, 0));
	OK(p->C_GenerateRandom(session, out, sizeof out));

	CK_ULONG one[1];
	WANT(p->C_GetSlotList(0, one, &n), CKR_BUFFER_TOO_SMALL);
	CHECK(n == 1);
	WANT(p->C_GetMechanismList(0, one, &n), CKR_BUFFER_TOO_SMALL);
	CK_ATTRIBUTE read[] = {
		{CKA_ISSUER, NULL, 0}, {CKA_EC_POINT, out, 64}, {CKA_EC_POINT, NULL, 0}, {CKA_SIGN, out, 64},
	};
	WANT(p->C_GetAttributeValue(session, key, read, 4), CKR_BUFFER_TOO_SMALL);
	CHECK(read[0].ulValueLen == ~0UL && read[1].ulValueLen == ~0UL && read[2].ulValueLen == 67);
	CHECK(read[3].ulValueLen == 1 && out[0] == CK_TRUE);

	// Asking for the length keeps the operation open. Every other result ends it.
	OK(p->C_SignInit(session, &ecdsa, key));
	OK(p->C_Sign(session, digest, 32, NULL, &n));
	CHECK(n-- == 64);
	WANT(p->C_Sign(session, digest, 32, out, &n), CKR_BUFFER_TOO_SMALL);
	OK(p->C_Sign(session, digest, 32, out, &n));
	OK(p->C_SignInit(session, &ecdsa, key));
	WANT(p->C_Sign(session, NULL, 32, out, &n), CKR_ARGUMENTS_BAD);
	OK(p->C_SignInit(session, &ecdsa, key));
	WANT(p->C_SignFinal(session, out, NULL), CKR_ARGUMENTS_BAD);
	OK(p->C_SignInit(session, &ecdsa, key));
	WANT(p->C_SignUpdate(session, digest, ~0UL), CKR_DATA_LEN_RANGE);
	OK(p->C_SignInit(session, &ecdsa, key));
	WANT(p->C_Sign(session, NULL, 0, out, &n), CKR_DATA_LEN_RANGE);

	// Old handles do not refer to new sessions and objects.
	CK_ULONG old_session = session, old_key = key;
	OK(p->C_FindObjectsInit(session, NULL, 0));
	OK(p->C_SignInit(session, &ecdsa, key));
	OK(p->C_Finalize(NULL));
	start();
	WANT(sign(old_session), CKR_SESSION_HANDLE_INVALID);
	CK_ULONG stale[] = {old_key, 0, key + 1, ~0UL};
	for (size_t i = 0; i < 4; i++)
		WANT(p->C_GetAttributeValue(session, stale[i], read, 1), CKR_OBJECT_HANDLE_INVALID);
}

static atomic_int signatures;
static atomic_bool finalizing;

static void *keep_signing(void *s) {
	CK_RV code;
	while (!(code = sign((CK_SESSION_HANDLE)s)))
		signatures++;
	WANT(code, finalizing ? CKR_CRYPTOKI_NOT_INITIALIZED : CKR_OK);
	return NULL;
}

static void await_signatures(void) {
	for (int goal = signatures + 50; signatures < goal;)
		usleep(1000);
}

static void threads(void) {
	start();
	pthread_t signers[8];
	for (int i = 0; i < 8; i++)
		OK(pthread_create(&signers[i], NULL, keep_signing, (void *)open_session()));
	for (int i = 0; i < 3; i++) {
		await_signatures();
		signal_helper(SIGKILL);
	}
	await_signatures();
	finalizing = true;
	OK(p->C_Finalize(NULL));
	for (int i = 0; i < 8; i++)
		OK(pthread_join(signers[i], NULL));
	OK(dlclose(loaded));
	await_no_helper();
}

static void use_inherited(void) { OK(sign(session)); }

static void initialize_again(void) {
	CK_SESSION_HANDLE inherited = session;
	clearenv();
	start();
	WANT(p->C_Initialize(NULL), CKR_CRYPTOKI_ALREADY_INITIALIZED);
	WANT(sign(inherited), CKR_SESSION_HANDLE_INVALID);
	OK(sign(session));
	OK(p->C_Finalize(NULL));
}

static void forks(void) {
	start();
	pid_t first = find_helper();
	CHECK(!unlink(getenv("CRYPTOSERVE_PKCS11_CONFIG")));
	in_child(use_inherited);
	in_child(initialize_again);
	OK(sign(session));
	CHECK(!kill(first, 0));
	CHECK(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);
}

static void ignore_children(void) {
	signal(SIGCHLD, SIG_IGN);
	OK(sign(session));
}

static void reap_all(int number) {
	(void)number;
	int saved = errno;
	while (waitpid(-1, NULL, WNOHANG) > 0)
		;
	errno = saved;
}

static void handle_children(void) {
	sigaction(SIGCHLD, &(struct sigaction){.sa_handler = reap_all}, NULL);
	OK(sign(session));
}

static void close_standard_descriptors(void) {
	closefrom(0);
	OK(sign(session));
	for (int fd = 0; fd < 3; fd++)
		CHECK(fcntl(fd, F_GETFD) < 0);
}

// The host closes the library's descriptors, and gets their numbers for its own sockets.
static void reuse_descriptors(void) {
	OK(sign(session));
	closefrom(3);
	int fds[16];
	for (int i = 0; i < 16; i += 2)
		OK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, &fds[i]));
	OK(sign(session));
	for (int i = 0; i < 16; i++)
		CHECK(read(fds[i], digest, 1) < 0 && errno == EAGAIN);
}

static void keep_descriptors_private(void) {
	int fds[2];
	OK(pipe(fds));
	OK(dup2(fds[1], 1) < 0);
	OK(sign(session));
	close(1);
	close(fds[1]);
	CHECK(read(fds[0], digest, 1) == 0);
}

// Without a configuration, there is no log file.
static void break_standard_error(void) {
	int fds[2];
	OK(pipe(fds));
	close(fds[0]);
	dup2(fds[1], 2);
	setenv("CRYPTOSERVE_PKCS11_CONFIG", helper, 1);
	WANT(p->C_Initialize(NULL), CKR_GENERAL_ERROR);
}

static bool spawning_forbidden;
static int spawns;

// This replaces the C library's function, because RLIMIT_NPROC does not apply to root.
int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *files,
                const posix_spawnattr_t *attributes, char *const args[], char *const environment[]) {
	spawns++;
	typeof(posix_spawn) *next = dlsym(RTLD_NEXT, "posix_spawn");
	return spawning_forbidden ? EAGAIN : next(pid, path, files, attributes, args, environment);
}

// HAProxy sets RLIMIT_NPROC to 0. The call must fail immediately, because it blocks an event loop.
static void forbid_processes(void) {
	spawning_forbidden = true;
	spawns = 0;
	WANT(sign(session), CKR_DEVICE_ERROR);
	CHECK(spawns == 1);
	spawning_forbidden = false;
	OK(sign(session));
}

static void hosts(void) {
	in_child(break_standard_error);
	await_no_helper();
	start();
	pid_t first = signal_helper(0);
	in_child(reuse_descriptors); // including the inherited control socket
	CHECK(!kill(first, SIGKILL)); // each further child has to start a helper
	await_no_helper();
	in_child(ignore_children);
	in_child(handle_children);
	in_child(close_standard_descriptors);
	in_child(reuse_descriptors);
	in_child(keep_descriptors_private);
	in_child(forbid_processes);
}

static void nothing(void) {}

static void reload(void) {
	for (int finalize = 0; finalize < 2; finalize++) {
		start();
		OK(sign(session));
		if (finalize)
			OK(p->C_Finalize(NULL));
		OK(dlclose(loaded));
		await_no_helper();
		in_child(nothing); // the fork handlers are gone
		load();
	}
}

static void initialize_in_handler(void) {
	alarm(120);
	initialize_again();
	start();
}

static void use_new_session(void) {
	WANT(p->C_Initialize(NULL), CKR_CRYPTOKI_ALREADY_INITIALIZED);
	OK(sign(session));
}

// pkcs11-helper initializes its modules in a fork handler, which is older than the library's and so runs first.
static void handlers(void) {
	OK(dlclose(loaded));
	OK(pthread_atfork(NULL, NULL, initialize_in_handler));
	load();
	start();
	in_child(use_new_session);
	OK(sign(session));
}

static void hang(void) {
	start();
	pid_t stopped = signal_helper(SIGSTOP);
	// The signal takes effect asynchronously.
	CK_RV code;
	while (!(code = sign(session)))
		;
	CK_RV next = sign(session);
	kill(stopped, SIGKILL);
	WANT(code, CKR_DEVICE_ERROR);
	OK(next);
}

static volatile uint8_t sink;

static void touch(struct span s) {
	for (size_t i = 0; i < s.size; i++)
		sink = s.data[i];
}

// decode reads everything that a decoder accepts, from a block of exactly the input's size.
static bool decode(const uint8_t *data, size_t size) {
	uint8_t *copy = memcpy(malloc(size), data, size);
	struct span input = {copy, size, false}, value;
	struct response r;
	static struct configuration c;
	struct object o;
	bool response = decode_response(input, &r), config = decode_configuration(input, &c);
	bool object = decode_object(input, &o);
	if (response) {
		touch(r.message);
		touch(r.learned);
		while (r.result.size)
			touch(get_bytes(&r.result));
	}
	for (size_t i = 0; config && i < c.slots; i++) {
		touch(c.log_file);
		touch(c.tokens[i].label);
		touch(c.tokens[i].serial);
	}
	if (object && find_attribute(&o, CKA_LABEL, &value))
		touch(value);
	free(copy);
	return response || config || object;
}

static void mutate(const char *file) {
	uint8_t seed[1024] = {0}, data[sizeof seed];
	ssize_t size = read(open(file, O_RDONLY), seed, sizeof seed - 16);
	CHECK(size > 0 && decode(seed, size));
	CHECK(!decode(seed, size - 1) && !decode(seed, size + 1));
	srand(1);
	for (int i = 0; i < 50000; i++) {
		memcpy(data, seed, sizeof seed);
		for (int changes = rand() % 4; changes; changes--) {
			int at = rand() % size;
			uint8_t values[] = {0, 0xff, data[at] + 1, data[at] - 1, rand()};
			data[at] = values[rand() % sizeof values];
		}
		decode(data, rand() % 2 ? size : rand() % (size + 16));
	}
}

int main(int count, char **args) {
	alarm(120);
	if (count == 3) {
		mutate(args[2]);
		return 0;
	}
	set_up(args);
	SCENARIO(arguments) SCENARIO(threads) SCENARIO(forks) SCENARIO(hosts) SCENARIO(reload) SCENARIO(hang)
	SCENARIO(handlers)
	return 2;
}
