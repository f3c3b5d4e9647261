// Writes the causes of failures to the log file or to standard error.
#include "module.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

static char log_file[PATH_MAX];

void log_set_file(struct span path) {
	if (path.size)
		memcpy(log_file, path.data, path.size);
}

// write_quietly does not raise SIGPIPE in the host.
static void write_quietly(int fd, const char *line) {
	sigset_t broken_pipe, previous, pending;
	sigemptyset(&broken_pipe);
	sigaddset(&broken_pipe, SIGPIPE);
	pthread_sigmask(SIG_BLOCK, &broken_pipe, &previous);
	sigpending(&pending);
	if (write(fd, line, strlen(line)) < 0 && errno == EPIPE && !sigismember(&pending, SIGPIPE))
		sigtimedwait(&broken_pipe, NULL, &(struct timespec){0});
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
}

void log_write(const char *function, const char *message) {
	char line[2048];
	int flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;
	int fd = log_file[0] ? open(log_file, flags, 0600) : -1;
	if (fd < 0) {
		snprintf(line, sizeof line, "cryptoserve-pkcs11: %s: %s\n", function, message);
		write_quietly(STDERR_FILENO, line);
		return;
	}
	char date[32] = "";
	struct tm now;
	if (gmtime_r(&(time_t){time(NULL)}, &now))
		strftime(date, sizeof date, "%FT%TZ", &now);
	snprintf(line, sizeof line, "%s %.64s[%d]: %s: %s\n", date, program_invocation_short_name, getpid(),
	         function, message);
	write_quietly(fd, line);
	close(fd);
}
