// Exchanges requests and responses with the helper process.
#include "module.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>

enum {
	PROTOCOL_VERSION = 1,
	MAX_DEATHS = 8,
	MAX_RESPONSE = 256 << 20,
	CONFIGURE_TIMEOUT = 15000, // milliseconds
	REVOCATION_WAIT = 20000,   // the helper's revocationWait
	GRACE = 2000,              // lets the helper report its own timeout, which names the cause
	PING_TIMEOUT = GRACE / 2,
	OP_PING = 0, // the helper rejects it, which shows that it is running
};

struct channel {
	struct channel *next;
	struct endpoint socket;
	unsigned long generation; // the helper's
	bool busy, interrupted;
};

static struct channel *channels;
static struct buffer learned; // the cluster's addresses, for the next helper

static int64_t now(void) {
	struct timespec time;
	clock_gettime(CLOCK_MONOTONIC, &time);
	return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void channel_close(struct channel *channel) {
	struct channel **link = &channels;
	while (*link != channel)
		link = &(*link)->next;
	*link = channel->next;
	endpoint_close(&channel->socket);
	free(channel);
}

static void close_idle_channels(void) {
	for (struct channel *c = channels, *next; c; c = next) {
		next = c->next;
		if (!c->busy)
			channel_close(c);
	}
}

// A busy channel is closed by the thread that uses it.
void channels_close(void) {
	close_idle_channels();

	for (struct channel *c = channels; c; c = c->next) {
		c->interrupted = true;
		if (endpoint_is_open(c->socket))
			shutdown(c->socket.fd, SHUT_RDWR);
	}
}

void channels_forget_after_fork(void) {
	while (channels)
		channel_close(channels);
}

bool channels_unload(void) {
	for (struct channel *c = channels; c; c = c->next)
		if (c->busy)
			return false;
	buffer_free(&learned);
	return true;
}

// reap also returns if the host ignores SIGCHLD or has reaped the launcher itself.
static void reap(pid_t launcher, int64_t deadline) {
	while (waitpid(launcher, NULL, WNOHANG) == 0) {
		if (now() > deadline && kill(launcher, SIGKILL))
			return;
		poll(NULL, 0, 1);
	}
}

static struct channel *idle_channel(void) {
	for (struct channel *c = channels; c; c = c->next)
		if (!c->busy && c->generation == helper.generation)
			return c;
	return NULL;
}

static int open_channel(struct channel **out, pid_t *launcher) {
	close_idle_channels(); // they lead to a previous helper

	struct channel *channel = malloc(sizeof *channel);
	if (!channel)
		return ENOMEM;

	*channel = (struct channel){.next = channels, .socket.fd = -1};
	int error = helper_connect(&channel->socket, launcher);
	channel->generation = helper.generation;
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

// end_attempt leaves the control socket open after any error. Only that socket shows whether the helper has died.
static void end_attempt(struct channel *channel, enum operation operation, int error) {
	bool current = channel->generation == helper.generation;
	bool reusable = !channel->interrupted && operation != OP_CONFIGURE; // that channel's greeting had no settings

	channel->busy = false;
	if (error || !current || !reusable)
		channel_close(channel);
	if (!current)
		return;

	if (!error)
		helper_responded();
	else if (error == ETIMEDOUT)
		helper.silent = true;
	else if (error != EBUSY)
		close_idle_channels();
}

// attempt sends the request once. It returns EPIPE if the channel has closed, and EBUSY if the helper has a backlog of
// new channels.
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
	if (error == EBUSY && now() >= deadline)
		error = ETIMEDOUT;
	if (error == EBUSY)
		poll(NULL, 0, 10);
	if (!error && !endpoint_is_open(socket))
		error = EPIPE;
	if (!error && (greeting.size || greeting.failed))
		error = send_frame(socket.fd, &greeting, deadline);
	if (!error)
		error = send_frame(socket.fd, &call->request, deadline);
	if (!error)
		error = receive_response(socket.fd, &call->response, response, deadline);
	lock();

	end_attempt(channel, call->operation, error);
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
	if (operation == OP_DESTROY)
		return (int64_t)library.config.timeout + REVOCATION_WAIT + GRACE;
	return (int64_t)(library.config.timeout + (operation == OP_GENERATE ? library.config.keygen_timeout : 0)) + GRACE;
}

// check_silent_helper has the helper replaced, unless it has recovered since the timeout.
static void check_silent_helper(void) {
	unsigned long generation = helper.generation;
	struct response response;

	CALL(ping);
	call_begin(&ping, (enum operation)OP_PING, 0, SPAN(NULL, 0));
	attempt(&ping, &response, now() + PING_TIMEOUT);

	if (helper.silent && helper.generation == generation)
		helper_set_aside();
}

static const char *advice(int error) {
	switch (error) {
	case EACCES:
	case EAGAIN:
	case ENOENT:
	case ENOSYS:
	case EPERM:
		return "; a process in a chroot or sandbox needs a helper that started before its confinement, so reload or "
		       "restart the application, or allow it to start processes";
	default:
		return "";
	}
}

CK_RV call_run(struct call *call) {
	if (call->request.failed)
		return CKR_HOST_MEMORY;
	unsigned long finalizations = library.finalizations;
	int64_t deadline = now() + timeout(call->operation);

	if (helper.silent)
		check_silent_helper();
	if (library.finalizations != finalizations)
		return CKR_CRYPTOKI_NOT_INITIALIZED;

	struct response response = {0};
	int error = 0;
	for (int deaths = 0; deaths < MAX_DEATHS;) {
		error = attempt(call, &response, deadline);
		if (library.finalizations != finalizations)
			return CKR_CRYPTOKI_NOT_INITIALIZED;
		if (error == EPIPE || error == ECONNRESET) {
			call->resent = true;
			deaths++;
		} else if (error != EBUSY) {
			break;
		}
	}
	if (error)
		return report(error == ENOMEM ? CKR_HOST_MEMORY : CKR_DEVICE_ERROR, "cannot use the helper %.1024s: %s%s",
		              helper.path, strerror(error), advice(error));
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
