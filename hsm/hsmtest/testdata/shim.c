// A PKCS#11 module that stands before another one and refuses what its rules say, so that SoftHSM2 behaves as an HSM that is not here.
//
// The rules are in the file that is called as this library with ".rules" at the end. The first line is the path of the module behind;
// each further one has a letter and hexadecimal numbers, of which 0xffffffffffffffff means any:
//
//	m NAME                               the maker of library and token
//	f FUNCTION answer first last         calls first to last of a function get an answer; 0 0: all
//	a attribute class type value answer  an attribute in a template, and when it is read
//	n theirs ours                        their number of a mechanism; ours is any: they have none
//	t theirs ours                        their type of a secret key, which has 32 bytes
//	l FUNCTION least most answer         bytes that a function takes or gives
//	r answer                             read-only sessions
//	g                                    the module makes the nonces of AES-GCM
//	x                                    C_Encrypt appends 16 bytes to its output
//	z                                    C_SignFinal returns a wrong value
//	e ours                               a mechanism that exists; with this rule, all others are hidden
//	k                                    attribute rules do not apply to C_DeriveKey
//	o FILE answer turn                   the call with this number, of whatever function, gets an answer unless FILE exists, and makes it
//	d DIRECTORY                          a function returns the code in the file DIRECTORY/FUNCTION while that file exists
//	w microseconds                       every call takes this much longer; calls still run in parallel
//	c FILE                               the name of each called function is appended to FILE
//	b bytes ends                         output buffers must have this size; ends: a smaller one ends the operation
//	q                                    calls run one at a time
//	h FILE                               C_GenerateKeyPair waits while FILE exists, and creates FILE.waiting when it does
//	v FUNCTION attribute value           keys from this function report this value of a boolean attribute
//	u attribute class type answer        reading an attribute gets an answer; templates may still set it
//	p set clear                          flags that are set and cleared in CK_TOKEN_INFO
//	i PARAMETERS                         pReserved of C_Initialize
//	s SYMBOL                             what the module behind is listed by, in place of C_GetFunctionList
//
// The answers HANG, ABORT and DROP are no CKR codes. shim.go writes such files.

#define _GNU_SOURCE
#include "pkcs11go.h"
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef unsigned long word;

static const word ANY = ~0ul, HANG = 0xf0000001, ABORT = 0xf0000002, DROP = 0xf0000003;

enum {
#define CK_PKCS11_FUNCTION_INFO(name) N_##name,
#include "pkcs11f.h"
#undef CK_PKCS11_FUNCTION_INFO
	FUNCTIONS
};

static const char *names[] = {
#define CK_PKCS11_FUNCTION_INFO(name) #name,
#include "pkcs11f.h"
#undef CK_PKCS11_FUNCTION_INFO
};

// Every argument of a PKCS#11 function fits a register, so each can be called with eight words.
typedef CK_RV (*function)(word, word, word, word, word, word, word, word);

static struct rule { char kind; word n[5]; } rules[128];
static int used, callLog = -1;
static char maker[33], once[4096], faults[4096], parameters[4096], hold[4096];
static unsigned char origins[1 << 16]; // the function that created each object, by handle
static function real[FUNCTIONS];
static word calls[FUNCTIONS], all;

#define EACH(r, k) for (struct rule *r = rules; r < rules + used; r++) if (r->kind == k)

static CK_RV with(word f, word a, word b, word c, word d, word e, word g) { return real[f](a, b, c, d, e, g, 0, 0); }

// answer gives an answer instead of the real one. PKCS#11 ends an operation with the error of its last call, so the real one is ended.
static CK_RV answer(word code, word f, word *x) {
	unsigned char scrap[8192];
	word room = sizeof scrap;
	if (code == ABORT) abort();
	while (code == HANG) pause();
	if (f == N_C_Sign || f == N_C_Encrypt || f == N_C_Decrypt) with(f, x[0], x[1], 0, (word)scrap, (word)&room, 0);
	return code;
}

// offered returns a mechanism of the real module, or ANY if rule e hides it.
static word offered(word id) {
	EACH(r, 'e') if (r->n[0] == id) return id;
	EACH(r, 'e') return ANY;
	return id;
}

// inside turns their number of a mechanism or type into that of the real module, outside does the opposite. ANY: there is none.
static word inside(char kind, word id) {
	EACH(r, kind) if (r->n[0] == id) return r->n[1];
	EACH(r, kind) if (r->n[1] == id) return ANY;
	return id;
}

static word outside(char kind, word id) {
	EACH(r, kind) if (r->n[1] == id) return r->n[0];
	return inside(kind, id) == id ? id : ANY;
}

static word number(CK_ATTRIBUTE *a) {
	if (!a->pValue || a->ulValueLen == ANY) return ANY;
	return a->ulValueLen == 1 ? *(CK_BBOOL *)a->pValue : a->ulValueLen == sizeof(word) ? *(word *)a->pValue : ANY;
}

static struct rule *refused(CK_ATTRIBUTE *a, word class, word type) {
	EACH(r, 'a') if (r->n[0] == a->type && (r->n[1] == ANY || r->n[1] == class) && (r->n[2] == ANY || r->n[2] == type) &&
		(r->n[3] == ANY || r->n[3] == number(a))) return r;
	return NULL;
}

static void describe(CK_ATTRIBUTE *a, word n, word *class, word *type) {
	for (; n > 0; n--, a++) {
		if (a->type == CKA_CLASS) *class = number(a);
		if (a->type == CKA_KEY_TYPE) *type = number(a);
	}
}

// fit turns a template into one that the real module takes, in room of its own, or returns why it is refused.
static CK_RV fit(word *x, int at, word class, word type, CK_ATTRIBUTE *room, word *spare) {
	static word length = 32;
	CK_ATTRIBUTE *a = (CK_ATTRIBUTE *)x[at];
	word n = x[at + 1], kept = 0, sized = 0;
	describe(a, n, &class, &type);
	for (word i = 0; i < n; i++) {
		struct rule *r = refused(&a[i], class, type);
		if (r && r->n[4] != DROP) return r->n[4];
		if (r) continue;
		room[kept] = a[i];
		if (a[i].type == CKA_VALUE_LEN || a[i].type == CKA_VALUE) sized = 1;
		if (a[i].type == CKA_KEY_TYPE && class == CKO_SECRET_KEY && inside('t', type) != ANY) {
			*spare = inside('t', type);
			room[kept].pValue = spare++;
		}
		if (a[i].type == CKA_ALLOWED_MECHANISMS) {
			room[kept].pValue = spare;
			for (word j = 0; j < a[i].ulValueLen / sizeof(word); j++) *spare++ = inside('n', ((word *)a[i].pValue)[j]);
		}
		kept++;
	}
	if (class == CKO_SECRET_KEY && inside('t', type) != type && !sized) room[kept++] = (CK_ATTRIBUTE){CKA_VALUE_LEN, &length, sizeof length};
	x[at] = (word)room, x[at + 1] = kept;
	return CKR_OK;
}

static CK_RV attributes(word *x) {
	word class = ANY, type = ANY;
	CK_ATTRIBUTE known[] = {{CKA_CLASS, &class, sizeof class}, {CKA_KEY_TYPE, &type, sizeof type}};
	CK_RV result = CKR_OK;
	with(N_C_GetAttributeValue, x[0], x[1], (word)&known[0], 1, 0, 0);
	with(N_C_GetAttributeValue, x[0], x[1], (word)&known[1], 1, 0, 0);
	if (class == CKO_SECRET_KEY) type = outside('t', type);
	for (CK_ATTRIBUTE *a = (CK_ATTRIBUTE *)x[2]; a < (CK_ATTRIBUTE *)x[2] + x[3]; a++) {
		EACH(u, 'u') if (u->n[0] == a->type && (u->n[1] == ANY || u->n[1] == class) && (u->n[2] == ANY || u->n[2] == type)) return u->n[3];
		CK_ATTRIBUTE bare = {a->type, NULL, 0};
		struct rule *r = refused(&bare, class, type);
		CK_RV one = r && r->n[3] == ANY && r->n[4] != DROP ? (a->ulValueLen = ANY, CKR_ATTRIBUTE_TYPE_INVALID)
			: with(N_C_GetAttributeValue, x[0], x[1], (word)a, 1, 0, 0);
		if (one != CKR_OK) result = one;
		else if (a->type == CKA_KEY_TYPE && a->pValue) *(word *)a->pValue = type;
		else if (a->type == CKA_ALLOWED_MECHANISMS && a->pValue)
			for (word j = 0; j < a->ulValueLen / sizeof(word); j++) ((word *)a->pValue)[j] = outside('n', ((word *)a->pValue)[j]);
		EACH(v, 'v') if (v->n[0] == origins[x[1] % sizeof origins] && v->n[1] == a->type && a->pValue) *(CK_BBOOL *)a->pValue = v->n[2];
	}
	return result;
}

static CK_RV mechanismList(word *x) {
	word all[1024], n = 1024, kept = 0, *room = (word *)x[2];
	CK_RV result = with(N_C_GetMechanismList, x[0], (word)all, (word)&n, 0, 0, 0);
	for (word i = 0; result == CKR_OK && i < n; i++)
		if (offered(all[i]) != ANY && (all[i] = outside('n', all[i])) != ANY) all[kept++] = all[i];
	if (result == CKR_OK && x[1] && kept > *room) result = CKR_BUFFER_TOO_SMALL;
	if (result == CKR_OK && x[1]) memcpy((word *)x[1], all, kept * sizeof(word));
	*room = kept;
	return result;
}

// nonce puts a random nonce where the program left zeros.
static CK_RV nonce(word session, CK_MECHANISM *how) {
	CK_GCM_PARAMS *p = how->pParameter;
	for (word i = 0; i < p->ulIvLen; i++)
		if (p->pIv[i]) return CKR_MECHANISM_PARAM_INVALID;
	return with(N_C_GenerateRandom, session, (word)p->pIv, p->ulIvLen, 0, 0, 0);
}

// injected returns the code that a test has currently set for a function, or CKR_OK.
static word injected(word f) {
	char path[sizeof faults + 64];
	word code = CKR_OK;
	snprintf(path, sizeof path, "%s/%s", faults, names[f]);
	FILE *file = *faults ? fopen(path, "re") : NULL;
	if (!file) return CKR_OK;
	if (fscanf(file, "%lx", &code) != 1) code = CKR_OK;
	fclose(file);
	return code;
}

// waitWhileHeld returns when the test has removed the file of rule h.
static void waitWhileHeld(void) {
	char path[sizeof hold + 16];
	if (access(hold, F_OK)) return;
	snprintf(path, sizeof path, "%s.waiting", hold);
	close(open(path, O_CREAT | O_RDWR, 0600));
	while (!access(hold, F_OK)) usleep(5000);
}

// outputLength returns where a call has the size of its output buffer, and sets buffer. It returns NULL for other calls.
static word *outputLength(word f, word *x, word *buffer) {
	CK_ATTRIBUTE *a = (CK_ATTRIBUTE *)x[2];
	if (f == N_C_Sign || f == N_C_Encrypt || f == N_C_Decrypt) return *buffer = x[3], (word *)x[4];
	if (f == N_C_WrapKey) return *buffer = x[4], (word *)x[5];
	if (f == N_C_GetAttributeValue && x[3] == 1 && a->type == CKA_VALUE) return *buffer = (word)a->pValue, &a->ulValueLen;
	return NULL;
}

static CK_RV call(word f, word *x) {
	if (callLog >= 0) dprintf(callLog, "%s\n", names[f]);
	if (f == N_C_GenerateKeyPair) waitWhileHeld();
	EACH(r, 'w') usleep(r->n[0]);
	word fault = injected(f);
	if (fault != CKR_OK) return answer(fault, f, x);
	word turn = __atomic_add_fetch(&calls[f], 1, __ATOMIC_SEQ_CST);
	word number = __atomic_add_fetch(&all, 1, __ATOMIC_SEQ_CST);
	EACH(r, 'o') if (number == r->n[1] && open(once, O_CREAT | O_EXCL | O_RDWR, 0600) >= 0) return answer(r->n[0], f, x);
	EACH(r, 'f') if (r->n[0] == f && (!r->n[3] || (turn >= r->n[2] && turn <= r->n[3]))) return answer(r->n[1], f, x);
	EACH(r, 'l') if (r->n[0] == f && (x[2] < r->n[1] || x[2] > r->n[2])) return answer(r->n[3], f, x);
	EACH(r, 'r') if (f == N_C_OpenSession && !(x[1] & CKF_RW_SESSION)) return r->n[0];
	EACH(r, 'b') {
		word buffer, *length = outputLength(f, x, &buffer);
		if (!length || (buffer && *length >= r->n[0])) continue;
		*length = r->n[0];
		if (!buffer) return CKR_OK;
		return r->n[1] ? answer(CKR_BUFFER_TOO_SMALL, f, x) : CKR_BUFFER_TOO_SMALL;
	}

	CK_ATTRIBUTE first[64], second[64];
	word numbers[2][64];
	CK_MECHANISM how;
	CK_RV result = CKR_OK;
	switch (f) {
	case N_C_Initialize:
		if (*parameters) return with(f, (word)&(CK_C_INITIALIZE_ARGS){.flags = CKF_OS_LOCKING_OK, .pReserved = parameters}, 0, 0, 0, 0, 0);
		break;
	case N_C_GetAttributeValue: return attributes(x);
	case N_C_GetMechanismList: return mechanismList(x);
	case N_C_GetMechanismInfo:
		if ((x[1] = offered(inside('n', x[1]))) == ANY) return CKR_MECHANISM_INVALID;
		break;
	case N_C_GenerateKey: case N_C_GenerateKeyPair: case N_C_WrapKey: case N_C_UnwrapKey: case N_C_DeriveKey:
	case N_C_SignInit: case N_C_VerifyInit: case N_C_EncryptInit: case N_C_DecryptInit:
		how = *(CK_MECHANISM *)x[1];
		if ((how.mechanism = offered(inside('n', how.mechanism))) == ANY) return CKR_MECHANISM_INVALID;
		x[1] = (word)&how;
	}
	EACH(r, 'g') if (f == N_C_EncryptInit && how.mechanism == CKM_AES_GCM) result = nonce(x[0], &how);
	switch (f) {
	case N_C_CreateObject: result = fit(x, 1, ANY, ANY, first, numbers[0]); break;
	case N_C_GenerateKey: result = fit(x, 2, CKO_SECRET_KEY, how.mechanism == CKM_AES_KEY_GEN ? CKK_AES : CKK_GENERIC_SECRET, first, numbers[0]); break;
	case N_C_DeriveKey:
		EACH(r, 'k') return real[f](x[0], x[1], x[2], x[3], x[4], x[5], x[6], x[7]);
		result = fit(x, 3, CKO_SECRET_KEY, ANY, first, numbers[0]);
		break;
	case N_C_UnwrapKey: result = fit(x, 5, ANY, ANY, first, numbers[0]); break;
	case N_C_GenerateKeyPair:
		result = fit(x, 2, CKO_PUBLIC_KEY, ANY, first, numbers[0]);
		if (result == CKR_OK) result = fit(x, 4, CKO_PRIVATE_KEY, ANY, second, numbers[1]);
	}
	if (result == CKR_OK) result = real[f](x[0], x[1], x[2], x[3], x[4], x[5], x[6], x[7]);
	if (result == CKR_OK && f == N_C_GenerateKey) origins[*(word *)x[4] % sizeof origins] = f;
	if (result == CKR_OK && (f == N_C_GenerateKeyPair || f == N_C_UnwrapKey)) origins[*(word *)x[7] % sizeof origins] = f;
	EACH(r, 'z') if (result == CKR_OK && f == N_C_SignFinal && x[1]) *(unsigned char *)x[1] ^= 1;
	EACH(r, 'x') if (result == CKR_OK && f == N_C_Encrypt) { // the caller has left room for them
		if (x[3]) memset((char *)x[3] + *(word *)x[4], 1, 16);
		*(word *)x[4] += 16;
	}
	if (result == CKR_OK && *maker && f == N_C_GetInfo) memcpy(((CK_INFO *)x[0])->manufacturerID, maker, 32);
	if (result == CKR_OK && *maker && f == N_C_GetTokenInfo) memcpy(((CK_TOKEN_INFO *)x[1])->manufacturerID, maker, 32);
	EACH(r, 'p') if (result == CKR_OK && f == N_C_GetTokenInfo) {
		CK_TOKEN_INFO *info = (CK_TOKEN_INFO *)x[1];
		info->flags = (info->flags | r->n[0]) & ~r->n[1];
	}
	return result;
}

static CK_RV queue(word f, word *x) {
	static pthread_mutex_t device = PTHREAD_MUTEX_INITIALIZER;
	EACH(r, 'q') {
		pthread_mutex_lock(&device);
		CK_RV result = call(f, x);
		pthread_mutex_unlock(&device);
		return result;
	}
	return call(f, x);
}

#define CK_PKCS11_FUNCTION_INFO(name) \
	static CK_RV my_##name(word a, word b, word c, word d, word e, word f, word g, word h) { \
		word x[] = {a, b, c, d, e, f, g, h}; \
		return queue(N_##name, x); \
	}
#include "pkcs11f.h"
#undef CK_PKCS11_FUNCTION_INFO

static CK_FUNCTION_LIST mine = {{2, 40},
#define CK_PKCS11_FUNCTION_INFO(name) (void *)my_##name,
#include "pkcs11f.h"
#undef CK_PKCS11_FUNCTION_INFO
};

static CK_RV load(void) {
	Dl_info self;
	char path[4096], line[4096], module[4096], symbol[64] = "C_GetFunctionList";
	CK_FUNCTION_LIST *theirs;
	FILE *file = dladdr(&mine, &self) && snprintf(path, sizeof path, "%s.rules", self.dli_fname) < (int)sizeof path ? fopen(path, "r") : NULL;
	if (!file || !fgets(module, sizeof module, file)) return fprintf(stderr, "shim: %s cannot be read\n", path), CKR_GENERAL_ERROR;
	module[strcspn(module, "\n")] = 0;
	while (fgets(line, sizeof line, file)) {
		line[strcspn(line, "\n")] = 0;
		if (*line == 'm') {
			snprintf(maker, sizeof maker, "%-32.32s", line + 2);
			continue;
		}
		if (*line == 'c') {
			callLog = open(line + 2, O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0600);
			continue;
		}
		if (*line == 'd') {
			snprintf(faults, sizeof faults, "%s", line + 2);
			continue;
		}
		if (*line == 'h') {
			snprintf(hold, sizeof hold, "%s", line + 2);
			continue;
		}
		if (*line == 'i') {
			snprintf(parameters, sizeof parameters, "%s", line + 2);
			continue;
		}
		if (*line == 's') {
			snprintf(symbol, sizeof symbol, "%s", line + 2);
			continue;
		}
		struct rule *r = &rules[used];
		char name[64], *numbers = line + 1;
		int skipped = 0;
		if (*line == 'o') {
			sscanf(numbers, "%4095s%n", once, &skipped);
			numbers += skipped;
		}
		r->kind = *line;
		word *n = r->n;
		if (*line == 'f' || *line == 'l' || *line == 'v') {
			int length = 0;
			sscanf(numbers, "%63s%n", name, &length);
			for (*n = 0; *n < FUNCTIONS && strcmp(names[*n], name); ++*n) continue;
			numbers += length;
			n++;
		}
		for (char *end; n < r->n + 5; numbers = end) {
			*n++ = strtoul(numbers, &end, 16);
			if (end == numbers) break;
		}
		if (++used == sizeof rules / sizeof *rules) return fprintf(stderr, "shim: too many rules\n"), CKR_GENERAL_ERROR;
	}
	fclose(file);
	void *library = dlopen(module, RTLD_NOW | RTLD_LOCAL);
	CK_C_GetFunctionList get = library ? (CK_C_GetFunctionList)dlsym(library, symbol) : NULL;
	if (!get || get(&theirs) != CKR_OK) return fprintf(stderr, "shim: %s is no PKCS#11 module\n", module), CKR_GENERAL_ERROR;
	memcpy(real, &theirs->C_Initialize, sizeof real);
	return CKR_OK;
}

CK_RV C_GetFunctionList(CK_FUNCTION_LIST_PTR_PTR list) {
	static CK_RV loaded = CKR_FUNCTION_CANCELED; // not tried yet
	if (loaded == CKR_FUNCTION_CANCELED) loaded = load();
	mine.C_GetFunctionList = C_GetFunctionList;
	*list = &mine;
	return loaded;
}
