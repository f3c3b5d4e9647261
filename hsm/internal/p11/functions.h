typedef unsigned long cs_word;

// This matches CK_FUNCTION_LIST and the longer lists of PKCS#11 3.x.
typedef struct {
	unsigned char version[2];
	void *functions[];
} cs_function_list;

// Indexes in cs_function_list.functions.
enum {
	CS_GET_ATTRIBUTE_VALUE = 24,
	CS_ENCRYPT_INIT = 29,
	CS_ENCRYPT = 30,
	CS_DECRYPT_INIT = 33,
	CS_DECRYPT = 34,
	CS_SIGN_INIT = 42,
	CS_SIGN = 43,
	CS_WRAP_KEY = 60,
	CS_DECAPSULATE_KEY = 93,
};
