// Starts the helper process, and exchanges requests and responses with it.
#include "module.h"

#include <dlfcn.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>

#define HELPER_NAME "cryptoserve-pkcs11"
#ifndef HELPER_DIRECTORY
#define HELPER_DIRECTORY "/usr/libexec/cryptoserve"
#endif

enum {
	PROTOCOL_VERSION = 1,
	CONTROL_FD = 3, // in the helper
	MAX_DEATHS = 8,
	MAX_RESPONSE = 256 << 20,
	CONFIGURE_TIMEOUT = 15000, // milliseconds
	GRACE = 2000,              // lets the helper report its own timeout, which names the cause
};

// The inode detects that the host has closed the descriptor, whose number may now belong to another file.
struct endpoint {
	int fd;
	ino_t inode;
};

struct channel {
	struct channel *next;
	struct endpoint socket;
	unsigned long generation;
	bool busy;
};

static char helper_path[PATH_MAX] = HELPER_DIRECTORY "/" HELPER_NAME;
static struct endpoint control = {.fd = -1};
static unsigned long generation; // counts the released helpers
static struct channel *channels;
static struct buffer learned; // the cluster's addresses, for the next helper

void helper_locate(void) {
	Dl_info info;
	char path[PATH_MAX + sizeof HELPER_NAME];
	if (!dladdr(helper_path, &info) || !realpath(info.dli_fname, path))
		return;
	strcpy(strrchr(path, '/') + 1, HELPER_NAME);
	if (strlen(path) < sizeof helper_path && !access(path, X_OK))
		strcpy(helper_path, path);
}

static int64_t now(void) {
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static bool is_open(struct endpoint e) {
	struct stat status;
	return e.fd >= 0 && !fstat(e.fd, &status) && S_ISSOCK(status.st_mode) && status.st_ino == e.inode;
}

static void endpoint_close(struct endpoint *e) {
	if (is_open(*e))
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

static void channel_close(struct channel *channel) {
	struct channel **link = &channels;
	while (*link != channel)
		link = &(*link)->next;
	*link = channel->next;
	endpoint_close(&channel->socket);
	free(channel);
}

// helper_release makes the helper exit. A busy channel is closed by the thread that uses it.
void helper_release(void) {
	endpoint_close(&control);
	generation++;
	for (struct channel *c = channels, *next; c; c = next) {
		next = c->next;
		if (!c->busy)
			channel_close(c);
	}
}

void helper_forget_after_fork(void) {
	while (channels)
		channel_close(channels);
	helper_release();
}

// helper_unload returns false if a call is in progress.
bool helper_unload(void) {
	for (struct channel *c = channels; c; c = c->next)
		if (c->busy)
			return false;
	buffer_free(&learned);
	return true;
}

// spawn starts the launcher, which starts the helper and exits.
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
	if (!error)
		error = posix_spawn_file_actions_addclosefrom_np(&files, CONTROL_FD + 1);

	posix_spawnattr_t attributes;
	sigset_t signals;
	posix_spawnattr_init(&attributes);
	sigemptyset(&signals);
	posix_spawnattr_setsigmask(&attributes, &signals);
	sigfillset(&signals);
	posix_spawnattr_setsigdefault(&attributes, &signals);
	posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
	char *arguments[] = {helper_path, "launch", NULL};
	char *environment[] = {NULL};
	if (!error)
		error = posix_spawn(launcher, helper_path, &files, &attributes, arguments, environment);
	posix_spawnattr_destroy(&attributes);
	posix_spawn_file_actions_destroy(&files);
	close(theirs);
	if (error)
		endpoint_close(&control);
	return error;
}

// reap also returns if the host ignores SIGCHLD or has reaped the launcher itself.
static void reap(pid_t launcher, int64_t deadline) {
	while (waitpid(launcher, NULL, WNOHANG) == 0) {
		if (now() > deadline && kill(launcher, SIGKILL))
			return;
		poll(NULL, 0, 1);
	}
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

static struct channel *idle_channel(void) {
	for (struct channel *c = channels; c; c = c->next)
		if (!c->busy)
			return c;
	return NULL;
}

static int open_channel(struct channel **out, pid_t *launcher) {
	struct channel *channel = calloc(1, sizeof *channel);
	int theirs;
	int error = channel ? open_pair(SOCK_STREAM, &channel->socket, &theirs) : ENOMEM;
	if (error) {
		free(channel);
		return error;
	}
	if (!is_open(control)) {
		helper_release();
		error = spawn(launcher);
	}
	if (!error)
		error = pass_descriptor(theirs);
	close(theirs);
	channel->generation = generation;
	channel->next = channels;
	*out = channels = channel;
	return error;
}

// transfer sends or receives until *done reaches "least". It waits in poll, because the kernel would wake a blocked
// recv in vain whenever the helper reads a request.
static int transfer(int fd, bool sending, struct buffer *b, size_t *done, size_t least, int64_t deadline) {
	for (bool wait = !sending; *done < least; wait = true) {
		int64_t left = deadline - now();
		if (wait)
			poll(&(struct pollfd){.fd = fd, .events = sending ? POLLOUT : POLLIN}, 1, left > 0 ? (int)left : 0);
		ssize_t n = sending ? send(fd, b->data + *done, b->size - *done, MSG_NOSIGNAL | MSG_DONTWAIT)
		                    : recv(fd, b->data + *done, b->capacity - *done, MSG_DONTWAIT);
		if (n > 0)
			*done += (size_t)n;
		else if (n == 0 || (errno != EAGAIN && errno != EINTR))
			return EPIPE;
		else if (left <= 0)
			return ETIMEDOUT;
	}
	return 0;
}

// A frame starts with its length, which send_frame fills in.
static void begin_frame(struct buffer *frame) {
	buffer_reserve(frame, 256);
	put_bytes(frame, SPAN(NULL, 0));
}

static int send_frame(int fd, struct buffer *frame, int64_t deadline) {
	if (frame->failed)
		return ENOMEM;
	uint32_t size = htobe32((uint32_t)(frame->size - sizeof size));
	memcpy(frame->data, &size, sizeof size);
	return transfer(fd, true, frame, &(size_t){0}, frame->size, deadline);
}

static int receive_response(int fd, struct buffer *frame, struct response *out, int64_t deadline) {
	uint32_t size;
	buffer_free(frame);
	if (!buffer_reserve(frame, 1024))
		return ENOMEM;
	int error = transfer(fd, false, frame, &frame->size, sizeof size, deadline);
	if (error)
		return error;
	memcpy(&size, frame->data, sizeof size);
	size = be32toh(size);
	size_t total = sizeof size + size;
	if (size > MAX_RESPONSE || frame->size > total)
		return EPROTO;
	if (!buffer_reserve(frame, total - frame->size))
		return ENOMEM;
	error = transfer(fd, false, frame, &frame->size, total, deadline);
	if (error)
		return error;
	return decode_response(SPAN(frame->data + sizeof size, frame->size - sizeof size), out) ? 0 : EPROTO;
}

// attempt sends the request once. It returns EPIPE if the helper has died, and EBUSY if it has a backlog of new
// channels.
static int attempt(struct call *call, struct response *response, int64_t deadline) {
	CLEANUP(buffer_free) struct buffer greeting = {0};
	pid_t launcher = 0;
	int error = 0;
	struct channel *channel = idle_channel();
	if (!channel) {
		error = open_channel(&channel, &launcher);
		if (!channel)
			return error;
		begin_frame(&greeting);
		put_number(&greeting, PROTOCOL_VERSION);
		put_bytes(&greeting, library.config.slots ? library.config.settings : SPAN(NULL, 0));
		put_bytes(&greeting, buffer_span(&learned));
	}
	channel->busy = true;
	struct endpoint socket = channel->socket;

	unlock();
	if (launcher)
		reap(launcher, deadline);
	if (error == EBUSY)
		poll(NULL, 0, 10);
	if (!error && !is_open(socket))
		error = EPIPE;
	if (!error && (greeting.size || greeting.failed))
		error = send_frame(socket.fd, &greeting, deadline);
	if (!error)
		error = send_frame(socket.fd, &call->request, deadline);
	if (!error)
		error = receive_response(socket.fd, &call->response, response, deadline);
	lock();

	channel->busy = false;
	bool current = channel->generation == generation;
	if (error || !current || call->operation == OP_CONFIGURE) // that channel's greeting had no settings
		channel_close(channel);
	if (error && error != EBUSY && current)
		helper_release();
	return error;
}

void call_begin(struct call *call, enum operation operation, CK_SLOT_ID slot, struct span pin) {
	call->operation = operation;
	begin_frame(&call->request);
	put_number(&call->request, operation);
	put_number(&call->request, slot);
	put_bytes(&call->request, pin);
}

static int64_t timeout(enum operation operation) {
	if (operation == OP_CONFIGURE)
		return CONFIGURE_TIMEOUT;
	return (int64_t)(library.config.timeout + (operation == OP_GENERATE ? library.config.keygen_timeout : 0)) + GRACE;
}

CK_RV call_run(struct call *call) {
	if (call->request.failed)
		return CKR_HOST_MEMORY;
	unsigned long finalizations = library.finalizations;
	int64_t deadline = now() + timeout(call->operation);
	struct response response = {0};
	int error = 0;
	for (int deaths = 0; deaths < MAX_DEATHS;) {
		error = attempt(call, &response, deadline);
		if (library.finalizations != finalizations)
			return CKR_CRYPTOKI_NOT_INITIALIZED;
		if (error == EPIPE || error == ECONNRESET) {
			call->resent = true;
			deaths++;
		} else if (error != EBUSY || now() >= deadline) {
			break;
		}
	}
	if (error)
		return report(error == ENOMEM ? CKR_HOST_MEMORY : CKR_DEVICE_ERROR, "cannot use the helper %.1024s: %s%s",
		              helper_path, strerrordesc_np(error),
		              error == EAGAIN || error == EPERM ? "; allow the application to start processes" : "");
	if (response.learned.size)
		buffer_set(&learned, response.learned);
	if (response.message.size)
		report(CKR_OK, "%.*s", (int)response.message.size, response.message.data);
	call->result = response.result;
	return (CK_RV)response.code;
}

void call_free(struct call *call) {
	buffer_free(&call->request);
	buffer_free(&call->response);
}

CK_RV invalid_response(void) { return report(CKR_DEVICE_ERROR, "the helper process sent an invalid response"); }
