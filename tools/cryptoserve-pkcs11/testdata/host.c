#include "host.h"

#include <glob.h>

CK_FUNCTION_LIST *p;
void *loaded;
int load_flags;
char *library, *helper, *pin;
CK_SESSION_HANDLE session;
CK_OBJECT_HANDLE public_key, key;
CK_MECHANISM ecdsa = {CKM_ECDSA, NULL, 0};
CK_BYTE digest[32];

void want(CK_RV got, CK_RV code, const char *call, const char *file, int line) {
	if (got == code)
		return;
	dprintf(2, "%s:%d: %s is 0x%lx, want 0x%lx\n", file, line, call, got, code);
	_exit(1);
}

void load(void) {
	CHECK(loaded = dlopen(library, RTLD_NOW | load_flags));
	OK(((CK_C_GetFunctionList)dlsym(loaded, "C_GetFunctionList"))(&p));
}

void set_up(char **args) {
	alarm(120);
	library = args[2];
	helper = args[3];
	pin = args[4];
	load();
}

CK_SESSION_HANDLE open_session(void) {
	CK_SESSION_HANDLE s;
	OK(p->C_OpenSession(0, CKF_SERIAL_SESSION | CKF_RW_SESSION, NULL, NULL, &s));
	return s;
}

void start(void) {
	OK(p->C_Initialize(&(CK_C_INITIALIZE_ARGS){.flags = CKF_OS_LOCKING_OK}));
	session = open_session();
	OK(p->C_Login(session, CKU_USER, (CK_BYTE *)pin, strlen(pin)));
	CK_ATTRIBUTE curve = {CKA_EC_PARAMS, "\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07", 10}, token = {CKA_TOKEN, "\1", 1};
	CK_MECHANISM generator = {CKM_EC_KEY_PAIR_GEN, NULL, 0};
	OK(p->C_GenerateKeyPair(session, &generator, &curve, 1, &token, 1, &public_key, &key));
}

CK_RV sign(CK_SESSION_HANDLE s) {
	CK_BYTE signature[64];
	CK_RV code = p->C_SignInit(s, &ecdsa, key);
	return code ? code : p->C_Sign(s, digest, sizeof digest, signature, &(CK_ULONG){sizeof signature});
}

pid_t find_helper(void) {
	glob_t files;
	pid_t pid = 0;
	OK(glob("/proc/[0-9]*/cmdline", 0, NULL, &files));
	for (size_t i = 0; i < files.gl_pathc; i++) {
		char line[4096] = "";
		int fd = open(files.gl_pathv[i], O_RDONLY);
		if (read(fd, line, sizeof line - 2) > 0 && !strcmp(line, helper) && !strcmp(line + strlen(line) + 1, "serve"))
			pid = atoi(files.gl_pathv[i] + strlen("/proc/"));
		close(fd);
	}
	globfree(&files);
	return pid;
}

pid_t signal_helper(int number) {
	pid_t pid = find_helper();
	CHECK(pid > 0 && !kill(pid, number));
	return pid;
}

void await_no_helper(void) {
	while (find_helper())
		usleep(1000);
}

void in_child(void (*body)(void)) {
	pid_t child = fork();
	if (!child) {
		alarm(120);
		body();
		_exit(0);
	}
	int status;
	CHECK(waitpid(child, &status, 0) == child && !status);
}
