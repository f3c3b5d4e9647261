// What the test hosts share. Each runs as PROGRAM SCENARIO LIBRARY HELPER PIN.
#pragma once

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pkcs11go.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define WANT(call, code) want(call, code, #call, __FILE__, __LINE__)
#define OK(call) WANT(call, CKR_OK)
#define CHECK(condition) WANT(!!(condition), 1)

#define SCENARIO(name) \
	if (!strcmp(args[1], #name)) \
		return name(), 0;

extern CK_FUNCTION_LIST *p;
extern void *loaded;
extern int load_flags;
extern char *library, *helper, *pin;
extern CK_SESSION_HANDLE session;
extern CK_OBJECT_HANDLE public_key, key;
extern CK_MECHANISM ecdsa;
extern CK_BYTE digest[32];

void want(CK_RV got, CK_RV code, const char *call, const char *file, int line);
void load(void);
// set_up reads the program's arguments, and loads the library.
void set_up(char **args);
CK_SESSION_HANDLE open_session(void);
// start initializes the library, logs in and generates a key pair.
void start(void);
CK_RV sign(CK_SESSION_HANDLE s);
// find_helper returns a process that the library started from this test's directory, or 0.
pid_t find_helper(void);
pid_t signal_helper(int number);
void await_no_helper(void);
void in_child(void (*body)(void));
