// Starts and replaces the helper process, and holds its control socket, which forked processes share.
#include "module.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/stat.h>

#define HELPER_NAME "cryptoserve-pkcs11"
#ifndef HELPER_DIRECTORY
#define HELPER_DIRECTORY "/usr/libexec/cryptoserve"
#endif

enum { CONTROL_FD = 3 }; // in the helper

struct helper helper = {.path = HELPER_DIRECTORY "/" HELPER_NAME};

// This process may be unable to start another helper, so it keeps a silent one until a replacement has responded.
static struct endpoint control = {.fd = -1}, fallback = {.fd = -1};

void helper_locate(void) {
	Dl_info info;
	char path[PATH_MAX + sizeof HELPER_NAME];
	if (!dladdr(helper.path, &info) || !realpath(info.dli_fname, path))
		return;
	strcpy(strrchr(path, '/') + 1, HELPER_NAME);
	if (strlen(path) < sizeof helper.path && !access(path, X_OK))
		strcpy(helper.path, path);
}

bool endpoint_is_open(struct endpoint e) {
	struct stat status;
	return e.fd >= 0 && !fstat(e.fd, &status) && S_ISSOCK(status.st_mode) && status.st_ino == e.inode;
}

void endpoint_close(struct endpoint *e) {
	if (endpoint_is_open(*e))
		close(e->fd);
	e->fd = -1;
}

// open_pair avoids the standard descriptors, which the host may have closed. Like the other static functions that
// return an int, it returns 0 or an errno value.
static int open_pair(int type, struct endpoint *ours, int *theirs) {
	int fds[2];
	if (socketpair(AF_UNIX, type | SOCK_CLOEXEC, 0, fds))
		return errno;
	for (int i = 0; i < 2; i++) {
		int low = fds[i];
		if (low > CONTROL_FD)
			continue;
		fds[i] = fcntl(low, F_DUPFD_CLOEXEC, CONTROL_FD + 1);
		close(low);
	}
	struct stat status;
	if (fds[0] < 0 || fds[1] < 0 || fstat(fds[0], &status)) {
		close(fds[0]);
		close(fds[1]);
		return EMFILE;
	}
	*ours = (struct endpoint){fds[0], status.st_ino};
	*theirs = fds[1];
	return 0;
}

// spawn starts the launcher, which starts the helper without the host's other descriptors, and exits.
static int spawn(pid_t *launcher) {
	int theirs;
	int error = open_pair(SOCK_SEQPACKET, &control, &theirs);
	if (error)
		return error;
	posix_spawn_file_actions_t files;
	posix_spawn_file_actions_init(&files);
	error = posix_spawn_file_actions_adddup2(&files, theirs, CONTROL_FD);
	for (int fd = 0; fd < CONTROL_FD && !error; fd++)
		error = posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_RDWR, 0);

	posix_spawnattr_t attributes;
	sigset_t signals;
	posix_spawnattr_init(&attributes);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	char *arguments[] = {helper.path, "launch", NULL};
	char *environment[] = {NULL};
	if (!error)
		error = posix_spawn(launcher, helper.path, &files, &attributes, arguments, environment);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&files);
	close(theirs);
	if (error)
		endpoint_close(&control);
	return error;
}

static int pass_descriptor(int fd) {
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof fd)];
	} rights;
	memset(&rights, 0, sizeof rights);
	rights.header.cmsg_len = CMSG_LEN(sizeof fd);
	rights.header.cmsg_level = SOL_SOCKET;
	rights.header.cmsg_type = SCM_RIGHTS;
	memcpy(CMSG_DATA(&rights.header), &fd, sizeof fd);
	struct iovec byte = {"", 1};
	struct msghdr message = {
		.msg_iov = &byte, .msg_iovlen = 1, .msg_control = &rights, .msg_controllen = sizeof rights,
	};
	if (sendmsg(control.fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0)
		return 0;
	return errno == EAGAIN ? EBUSY : errno;
}

static bool is_alive(struct endpoint e) {
	if (!endpoint_is_open(e))
		return false;

	struct pollfd state = {.fd = e.fd, .events = POLLRDHUP};
	return poll(&state, 1, 0) <= 0;
}

static void close_control(void) {
	endpoint_close(&control);
	helper.generation++;
	helper.silent = false;
}

static bool fall_back(void) {
	if (!is_alive(fallback))
		return false;

	control = fallback;
	fallback.fd = -1;
	return true;
}

// ensure_helper prefers an inherited helper, because a seccomp filter may kill a process that tries to start one.
static int ensure_helper(pid_t *launcher) {
	if (is_alive(control))
		return 0;

	bool died = control.fd >= 0;
	close_control();
	if (died && fall_back())
		return 0;

	int error = spawn(launcher);
	if (error && fall_back())
		return 0;
	return error;
}

// The helper trusts only its first channel. The lock keeps the host from forking before that channel is queued.
int helper_connect(struct endpoint *channel, pid_t *launcher) {
	int theirs;
	int error = open_pair(SOCK_STREAM, channel, &theirs);
	if (error)
		return error;

	error = ensure_helper(launcher);
	if (!error)
		error = pass_descriptor(theirs);
	close(theirs);

	if (error && *launcher) { // otherwise a worker's channel could become the first
		close_control();
		fall_back();
	}
	return error;
}

void helper_responded(void) {
	helper.silent = false;
	endpoint_close(&fallback);
}

void helper_set_aside(void) {
	if (!is_alive(fallback)) {
		endpoint_close(&fallback);
		fallback = control;
		control.fd = -1;
	}
	close_control();
}

void helper_release(void) {
	close_control();
	endpoint_close(&fallback);
}
