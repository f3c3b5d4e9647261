// A PKCS#11 module that reads an operation's mechanism only in its last call. The output of that call is the mechanism
// parameter. If the input is not empty, its two bytes are the indexes of a pointer and a length among the parameter's
// words, and the output is the buffer that they describe.
#include <string.h>

typedef unsigned long word;
typedef struct { word type; word *parameter; word length; } mechanism;

static mechanism *kept;

static word begin(word session, mechanism *m, word key) {
	kept = m;
	return 0;
}

static word finish(word session, unsigned char *in, word in_length, void *out, word *out_length) {
	void *from = in_length ? (void *)kept->parameter[in[0]] : kept->parameter;
	word room = *out_length;
	*out_length = in_length ? kept->parameter[in[1]] : kept->length;
	if (out && room < *out_length) return 0x150; // CKR_BUFFER_TOO_SMALL
	if (out) memcpy(out, from, *out_length);
	return 0;
}

static struct { unsigned char version[2]; void *functions[68]; } list = {{2, 40}, {
	[29] = begin, [30] = finish, // C_EncryptInit, C_Encrypt
	[33] = begin, [34] = finish, // C_DecryptInit, C_Decrypt
	[42] = begin, [43] = finish, // C_SignInit, C_Sign
}};

word C_GetFunctionList(void **out) {
	*out = &list;
	return 0;
}
