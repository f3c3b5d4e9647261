// The function table, and the functions that the module does not support.
#include "module.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

static CK_RV reject(CK_RV code) {
	ENTER;
	return code;
}

#define STUB(code, name, ...) \
	CK_RV name(__VA_ARGS__) { return reject(code); }
#define UNSUPPORTED(name, ...) STUB(CKR_FUNCTION_NOT_SUPPORTED, name, __VA_ARGS__)

#define SESSION CK_SESSION_HANDLE session
#define MECHANISM CK_MECHANISM_PTR mechanism
#define OBJECT(name) CK_OBJECT_HANDLE name
#define IN(name) CK_BYTE_PTR name, CK_ULONG name##_size
#define OUT CK_BYTE_PTR out, CK_ULONG_PTR out_size
#define NEW_KEY CK_ATTRIBUTE_PTR template, CK_ULONG count, CK_OBJECT_HANDLE_PTR created

UNSUPPORTED(C_InitToken, CK_SLOT_ID slot, IN(data), CK_BYTE_PTR label)
UNSUPPORTED(C_InitPIN, SESSION, IN(data))
UNSUPPORTED(C_SetPIN, SESSION, IN(data), IN(other))
UNSUPPORTED(C_GetOperationState, SESSION, OUT)
UNSUPPORTED(C_SetOperationState, SESSION, IN(data), OBJECT(key), OBJECT(other_key))
UNSUPPORTED(C_EncryptInit, SESSION, MECHANISM, OBJECT(key))
UNSUPPORTED(C_Encrypt, SESSION, IN(data), OUT)
UNSUPPORTED(C_EncryptUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_EncryptFinal, SESSION, OUT)
UNSUPPORTED(C_DecryptInit, SESSION, MECHANISM, OBJECT(key))
UNSUPPORTED(C_Decrypt, SESSION, IN(data), OUT)
UNSUPPORTED(C_DecryptUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_DecryptFinal, SESSION, OUT)
UNSUPPORTED(C_DigestInit, SESSION, MECHANISM)
UNSUPPORTED(C_Digest, SESSION, IN(data), OUT)
UNSUPPORTED(C_DigestUpdate, SESSION, IN(data))
UNSUPPORTED(C_DigestKey, SESSION, OBJECT(key))
UNSUPPORTED(C_DigestFinal, SESSION, OUT)
UNSUPPORTED(C_SignRecoverInit, SESSION, MECHANISM, OBJECT(key))
UNSUPPORTED(C_SignRecover, SESSION, IN(data), OUT)
UNSUPPORTED(C_VerifyInit, SESSION, MECHANISM, OBJECT(key))
UNSUPPORTED(C_Verify, SESSION, IN(data), IN(other))
UNSUPPORTED(C_VerifyUpdate, SESSION, IN(data))
UNSUPPORTED(C_VerifyFinal, SESSION, IN(data))
UNSUPPORTED(C_VerifyRecoverInit, SESSION, MECHANISM, OBJECT(key))
UNSUPPORTED(C_VerifyRecover, SESSION, IN(data), OUT)
UNSUPPORTED(C_DigestEncryptUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_DecryptDigestUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_SignEncryptUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_DecryptVerifyUpdate, SESSION, IN(data), OUT)
UNSUPPORTED(C_GenerateKey, SESSION, MECHANISM, NEW_KEY)
UNSUPPORTED(C_WrapKey, SESSION, MECHANISM, OBJECT(key), OBJECT(other_key), OUT)
UNSUPPORTED(C_UnwrapKey, SESSION, MECHANISM, OBJECT(key), IN(data), NEW_KEY)
UNSUPPORTED(C_DeriveKey, SESSION, MECHANISM, OBJECT(key), NEW_KEY)
STUB(CKR_FUNCTION_NOT_PARALLEL, C_GetFunctionStatus, SESSION)
STUB(CKR_FUNCTION_NOT_PARALLEL, C_CancelFunction, SESSION)
UNSUPPORTED(C_WaitForSlotEvent, CK_FLAGS flags, CK_SLOT_ID_PTR slot, CK_VOID_PTR reserved)

static CK_FUNCTION_LIST functions = {
	{2, 40},
#define CK_PKCS11_FUNCTION_INFO(name) name,
#include <pkcs11f.h>
};

CK_RV C_GetFunctionList(CK_FUNCTION_LIST_PTR_PTR out) {
	if (!out)
		return CKR_ARGUMENTS_BAD;
	*out = &functions;
	return CKR_OK;
}
