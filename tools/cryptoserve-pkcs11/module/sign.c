// The signing operation. Only the signature itself needs the cluster.
#include "module.h"

enum {
	CHUNK = 256 << 10,               // input that is collected before the helper hashes it
	MAX_MESSAGE = (12 << 20) - 4096, // fits in a request body of 16 MiB as base64
};

static const CK_RSA_PKCS_PSS_PARAMS pss_parameters[] = {
	{CKM_SHA256, CKG_MGF1_SHA256, 32},
	{CKM_SHA384, CKG_MGF1_SHA384, 48},
	{CKM_SHA512, CKG_MGF1_SHA512, 64},
};

// CK_EDDSA_PARAMS of PKCS#11 3.0.
struct eddsa_parameters {
	CK_BBOOL prehashed;
	CK_ULONG context_size;
	CK_BYTE_PTR context;
};

void signing_free(struct signing *signing) {
	buffer_free(&signing->key);
	buffer_free(&signing->state);
	buffer_free(&signing->pending);
	*signing = (struct signing){0};
}

// check_parameters sets *hash to the hash function that the mechanism or its parameters name, or to 0.
static CK_RV check_parameters(const struct mechanism *m, const CK_MECHANISM *given, CK_MECHANISM_TYPE *hash) {
	*hash = m->hash;
	CK_ULONG size = given->ulParameterLen;
	if (m->pss) {
		for (size_t i = 0; given->pParameter && size == sizeof *pss_parameters && i < COUNT(pss_parameters); i++) {
			*hash = pss_parameters[i].hashAlg;
			if (!memcmp(given->pParameter, &pss_parameters[i], size) && (!m->hash || m->hash == *hash))
				return CKR_OK;
		}
		return report(CKR_MECHANISM_PARAM_INVALID, "PSS needs SHA-256, SHA-384 or SHA-512, MGF1 with the same "
		              "hash, and a salt as long as the digest (OpenSSL: -sigopt rsa_pss_saltlen:digest)");
	}
	struct eddsa_parameters eddsa;
	if (m->type == CKM_EDDSA && given->pParameter && size == sizeof eddsa) {
		memcpy(&eddsa, given->pParameter, size);
		if (!eddsa.prehashed && !eddsa.context_size)
			return CKR_OK;
	}
	return size ? report(CKR_MECHANISM_PARAM_INVALID, "mechanism 0x%lx takes no parameters", m->type) : CKR_OK;
}

CK_RV C_SignInit(CK_SESSION_HANDLE handle, CK_MECHANISM_PTR given, CK_OBJECT_HANDLE key) {
	ENTER_SESSION(handle);
	if (!given)
		return CKR_ARGUMENTS_BAD;
	if (session->signing.mechanism)
		return CKR_OPERATION_ACTIVE;
	if (!logged_in(session->slot))
		return CKR_USER_NOT_LOGGED_IN;
	struct table_entry *entry;
	if (handle_get(session->slot, key, &entry) != CKR_OK)
		return CKR_KEY_HANDLE_INVALID;
	if (!attribute_contains(&entry->object, CKA_CLASS, CKO_PRIVATE_KEY))
		return CKR_KEY_FUNCTION_NOT_PERMITTED;
	const struct mechanism *mechanism = mechanism_get(given->mechanism, CKF_SIGN);
	if (!mechanism)
		return report(CKR_MECHANISM_INVALID, "mechanism 0x%lx is not supported for signing", given->mechanism);
	if (!attribute_contains(&entry->object, CKA_KEY_TYPE, mechanism->key_type))
		return CKR_KEY_TYPE_INCONSISTENT;
	if (!attribute_contains(&entry->object, CKA_ALLOWED_MECHANISMS, mechanism->type))
		return report(CKR_MECHANISM_INVALID, "the key is restricted to another padding or hash function");
	struct signing signing = {.mechanism = mechanism, .size = entry->object.signature_size};
	TRY(check_parameters(mechanism, given, &signing.hash));
	if (!buffer_set(&signing.key, entry->object.reference))
		return CKR_HOST_MEMORY;
	session->signing = signing;
	return CKR_OK;
}

// detach takes the operation from its session. It thereby ends on every error, and other threads cannot free it.
static struct signing detach(struct session *session) {
	struct signing signing = session->signing;
	session->signing = (struct signing){0};
	return signing;
}

static CK_RV attach(struct session *session, struct signing *signing) {
	if (session->signing.mechanism) // another thread has used the session
		return CKR_OPERATION_ACTIVE;
	session->signing = *signing;
	*signing = (struct signing){0};
	return CKR_OK;
}

static void put_input(struct buffer *request, const struct signing *signing) {
	put_number(request, signing->hash);
	put_bytes(request, buffer_span(&signing->state));
	put_bytes(request, buffer_span(&signing->pending));
}

static CK_RV hash_pending(struct session **session, struct signing *signing) {
	CALL(call);
	call_begin(&call, OP_DIGEST, (*session)->slot, SPAN(NULL, 0));
	put_input(&call.request, signing);
	TRY(session_call_run(&call, session));
	signing->pending.size = 0;
	return buffer_set(&signing->state, call.result) ? CKR_OK : CKR_HOST_MEMORY;
}

static CK_RV add_input(struct session **session, struct signing *signing, const CK_BYTE *data, CK_ULONG size) {
	if (size && !data)
		return CKR_ARGUMENTS_BAD;
	while (signing->mechanism->hash && size > CHUNK - signing->pending.size) {
		size_t part = CHUNK - signing->pending.size;
		buffer_append(&signing->pending, data, part);
		if (signing->pending.failed)
			return CKR_HOST_MEMORY;
		TRY(hash_pending(session, signing));
		data += part;
		size -= part;
	}
	if (size > MAX_MESSAGE - signing->pending.size)
		return report(CKR_DATA_LEN_RANGE, "the input exceeds %d bytes", MAX_MESSAGE);
	buffer_append(&signing->pending, data, size);
	return signing->pending.failed ? CKR_HOST_MEMORY : CKR_OK;
}

static CK_RV finish(struct session *session, bool final, const CK_BYTE *data, CK_ULONG size, CK_BYTE *out,
                    CK_ULONG *out_size) {
	if (!session->signing.mechanism)
		return CKR_OPERATION_NOT_INITIALIZED;
	CLEANUP(signing_free) struct signing signing = detach(session);
	if (!out_size || (size && !data))
		return CKR_ARGUMENTS_BAD;
	if (signing.multipart && !final)
		return report(CKR_OPERATION_ACTIVE, "after C_SignUpdate, only C_SignFinal can finish the operation");
	CK_RV code = output_size(out, out_size, signing.size);
	if (code != CKR_OK || !out) {
		attach(session, &signing);
		return code;
	}
	TRY(add_input(&session, &signing, data, size));
	CALL(call);
	session_call_begin(&call, OP_SIGN, session);
	put_bytes(&call.request, buffer_span(&signing.key));
	put_number(&call.request, signing.mechanism->type);
	put_input(&call.request, &signing);
	TRY(session_call_run(&call, &session));
	if (!call.result.size || call.result.size != signing.size)
		return invalid_response();
	memcpy(out, call.result.data, call.result.size);
	return CKR_OK;
}

CK_RV C_Sign(CK_SESSION_HANDLE handle, CK_BYTE_PTR data, CK_ULONG size, CK_BYTE_PTR out, CK_ULONG_PTR out_size) {
	ENTER_SESSION(handle);
	return finish(session, false, data, size, out, out_size);
}

CK_RV C_SignUpdate(CK_SESSION_HANDLE handle, CK_BYTE_PTR data, CK_ULONG size) {
	ENTER_SESSION(handle);
	if (!session->signing.mechanism)
		return CKR_OPERATION_NOT_INITIALIZED;
	CLEANUP(signing_free) struct signing signing = detach(session);
	signing.multipart = true;
	TRY(add_input(&session, &signing, data, size));
	return attach(session, &signing);
}

CK_RV C_SignFinal(CK_SESSION_HANDLE handle, CK_BYTE_PTR out, CK_ULONG_PTR out_size) {
	ENTER_SESSION(handle);
	return finish(session, true, NULL, 0, out, out_size);
}
