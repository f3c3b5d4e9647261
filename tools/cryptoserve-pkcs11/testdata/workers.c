// A host whose workers cannot start a helper, like HAProxy's. The scenario names their confinement.
#include <glob.h>
#include <libgen.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <spawn.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>

#include "host.h"

typedef void step(void);

static step *confine;
static bool impatient, helpers_die;

// The library's clock stands still, so no call times out. While the host is impatient, each one does immediately.
int clock_gettime(clockid_t clock, struct timespec *out) {
	static time_t seconds;
	(void)clock;
	if (impatient)
		seconds += 3600;

	*out = (struct timespec){.tv_sec = seconds};
	return 0;
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *files,
                const posix_spawnattr_t *attributes, char *const args[], char *const environment[]) {
	typeof(posix_spawn) *next = dlsym(RTLD_NEXT, "posix_spawn");
	return next(pid, helpers_die ? "/bin/false" : path, files, attributes, args, environment);
}

static void change_root(void) {
	OK(chroot(dirname(strdupa(library))));
	OK(chdir("/"));
}

static void limit_processes(void) {
	if (!getuid())
		OK(setuid(65534)); // the limit does not apply to root
	OK(setrlimit(RLIMIT_NPROC, &(struct rlimit){0, 0}));
}

static void filter(unsigned call, unsigned action) {
	struct sock_filter program[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, action),
		BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
	};
	OK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
	OK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){sizeof program / sizeof *program, program}));
}

static void deny_exec(void) { filter(SYS_execve, SECCOMP_RET_ERRNO | EPERM); }

static void kill_on_clone(void) {
	filter(SYS_clone, SECCOMP_RET_KILL_PROCESS);
	filter(SYS_clone3, SECCOMP_RET_KILL_PROCESS);
}

// A low limit on threads or memory lets the helper start, but not run.
static void starve_helpers(void) { helpers_die = true; }

static void signs(void) { OK(sign(session)); }

static void fails(void) { WANT(sign(session), CKR_DEVICE_ERROR); }

static void finalize(void) { OK(p->C_Finalize(NULL)); }

static void quit(void) { _exit(0); }

static void times_out(void) {
	impatient = true;
	fails();
	impatient = false;
}

// A worker runs the steps that arrive on its socket, and acknowledges each.
static int worker_socket;

static int fork_worker(void) {
	int fds[2];
	OK(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, fds));
	if (fork()) {
		close(fds[1]);
		return fds[0];
	}

	alarm(120);
	close(fds[0]);
	worker_socket = fds[1];
	for (step *next; read(worker_socket, &next, sizeof next) > 0;) {
		next();
		CHECK(write(worker_socket, "", 1) == 1);
	}
	_exit(0);
}

static bool acknowledges(int worker, step *next) {
	CHECK(write(worker, &next, sizeof next) > 0);
	return read(worker, &(char){0}, 1) == 1;
}

#define RUN(worker, next) CHECK(acknowledges(worker, next))
#define END(worker) CHECK(!acknowledges(worker, quit))

static bool is_stopped(const char *status_file) {
	char status[256] = "";
	int fd = open(status_file, O_RDONLY);
	bool gone = read(fd, status, sizeof status - 1) <= 0;
	close(fd);
	return gone || strstr(status, "State:\tT");
}

static void stop_helper(void) {
	char pattern[64];
	snprintf(pattern, sizeof pattern, "/proc/%d/task/*/status", signal_helper(SIGSTOP));

	glob_t threads;
	OK(glob(pattern, 0, NULL, &threads));
	for (size_t i = 0; i < threads.gl_pathc; i++)
		while (!is_stopped(threads.gl_pathv[i]))
			usleep(1000);
	globfree(&threads);
}

static void survives_reinitialization(int worker) {
	RUN(worker, finalize);
	RUN(worker, start);
	RUN(worker, signs);
}

static void survives_timeouts(int worker) {
	stop_helper();
	bool failed = acknowledges(worker, times_out);
	// Further calls try to replace the helper.
	int further = confine == kill_on_clone ? 0 : 3;
	for (int i = 0; failed && i < further; i++)
		failed = acknowledges(worker, times_out);
	signal_helper(SIGCONT);

	CHECK(failed);
	RUN(worker, signs);
}

// outlive_parent makes a child take over as the worker after its parent has exited or run another program.
static void outlive_parent(step *leave) {
	int fds[2];
	OK(pipe2(fds, O_CLOEXEC));
	if (fork())
		leave();

	alarm(120);
	close(fds[1]);
	CHECK(read(fds[0], &(char){0}, 1) == 0);
}

static void unload_and_exit(void) {
	finalize();
	OK(dlclose(loaded));
	quit();
}

// The new program runs until the test ends, so it would keep a leaked control socket open.
static int program_input[2];

static void execute(void) {
	close(worker_socket);
	OK(dup2(program_input[0], 0));
	OK(execlp("cat", "cat", NULL));
}

static void parent_exits(void) { outlive_parent(unload_and_exit); }

static void parent_executes(void) { outlive_parent(execute); }

// sole_user confines the only process that has the helper, which must then exit with it.
static void sole_user(step *prepare) {
	int worker = fork_worker();
	RUN(worker, start);
	RUN(worker, prepare);
	RUN(worker, confine);
	RUN(worker, signs);

	survives_reinitialization(worker);
	survives_timeouts(worker);

	END(worker);
	await_no_helper();
}

static void shared(void) {
	start();
	int early = fork_worker();
	RUN(early, confine);
	RUN(early, signs);
	RUN(early, start);
	survives_reinitialization(early);
	survives_timeouts(early);
	signs();

	finalize();
	RUN(early, signs);
	int late = fork_worker();
	RUN(late, confine);
	RUN(late, start);
	RUN(late, signs);
	END(late);

	start();
	int unconfined = fork_worker();
	signal_helper(SIGKILL);
	await_no_helper();
	RUN(unconfined, signs);
	END(unconfined);
	if (confine != kill_on_clone)
		RUN(early, fails);
	END(early);

	signs(); // a reload uses the key again before it forks
	int reloaded = fork_worker();
	RUN(reloaded, confine);
	RUN(reloaded, signs);
	END(reloaded);
}

int main(int count, char **args) {
	CHECK(count == 5);
	set_up(args);
	OK(pipe2(program_input, O_CLOEXEC));

#define CONFINEMENT(name) \
	if (!strcmp(args[1], #name)) \
		confine = name;
	CONFINEMENT(change_root) CONFINEMENT(limit_processes) CONFINEMENT(deny_exec) CONFINEMENT(kill_on_clone)
	CONFINEMENT(starve_helpers)
	CHECK(confine);

	sole_user(signs);
	sole_user(parent_exits);
	sole_user(parent_executes);
	shared();
	return 0;
}
