// Finds, reads, creates, changes and deletes objects. The helper interprets the templates.
#include "module.h"

#include <sys/random.h>

enum { MAX_ATTRIBUTES = 128, MAX_VALUE = 32 << 10 };

static CK_RV put_template(struct buffer *request, const CK_ATTRIBUTE *template, CK_ULONG count) {
	if ((count && !template) || count > MAX_ATTRIBUTES)
		return CKR_ARGUMENTS_BAD;
	CLEANUP(buffer_free) struct buffer encoded = {0};
	for (CK_ULONG i = 0; i < count; i++) {
		const CK_ATTRIBUTE *a = &template[i];
		if ((a->ulValueLen && !a->pValue) || a->ulValueLen > MAX_VALUE)
			return report(CKR_ATTRIBUTE_VALUE_INVALID, "the value of attribute 0x%lx is NULL or too long", a->type);
		put_number(&encoded, a->type);
		put_bytes(&encoded, SPAN(a->pValue, a->ulValueLen));
	}
	put_bytes(request, buffer_span(&encoded));
	return encoded.failed ? CKR_HOST_MEMORY : CKR_OK;
}

CK_RV C_FindObjectsInit(CK_SESSION_HANDLE handle, CK_ATTRIBUTE_PTR template, CK_ULONG count) {
	ENTER_SESSION(handle);
	if (session->search.active)
		return CKR_OPERATION_ACTIVE;

	CALL(call);
	session_call_begin(&call, logged_in(session->slot) ? OP_FIND : OP_FIND_PUBLIC, session);
	TRY(put_template(&call.request, template, count));
	if (call.operation == OP_FIND) {
		TRY(session_call_run(&call, &session));
	} else { // the result is independent of another thread's login or logout
		TRY(call_run(&call));
		TRY(session_get(handle, &session));
	}

	CLEANUP(buffer_free) struct buffer found = {0};
	while (call.result.size) {
		CK_OBJECT_HANDLE object;
		TRY(handle_add(session->slot, get_bytes(&call.result), &object));
		buffer_append(&found, &object, sizeof object);
	}
	if (found.failed || !buffer_set(&session->search.handles, buffer_span(&found)))
		return CKR_HOST_MEMORY;
	session->search.active = true;
	session->search.offset = 0;
	return CKR_OK;
}

CK_RV C_FindObjects(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE_PTR objects, CK_ULONG limit, CK_ULONG_PTR count) {
	ENTER_SESSION(handle);
	if (!objects || !count)
		return CKR_ARGUMENTS_BAD;
	struct search *search = &session->search;
	if (!search->active)
		return CKR_OPERATION_NOT_INITIALIZED;
	for (*count = 0; *count < limit && search->offset < search->handles.size; ++*count) {
		memcpy(&objects[*count], search->handles.data + search->offset, sizeof *objects);
		search->offset += sizeof *objects;
	}
	return CKR_OK;
}

CK_RV C_FindObjectsFinal(CK_SESSION_HANDLE handle) {
	ENTER_SESSION(handle);
	if (!session->search.active)
		return CKR_OPERATION_NOT_INITIALIZED;
	buffer_free(&session->search.handles);
	session->search.active = false;
	return CKR_OK;
}

static bool is_sensitive(const struct object *object, CK_ATTRIBUTE_TYPE type) {
	if (!attribute_contains(object, CKA_CLASS, CKO_PRIVATE_KEY))
		return false;
	if (attribute_contains(object, CKA_KEY_TYPE, CKK_RSA))
		return type >= CKA_PRIVATE_EXPONENT && type <= CKA_COEFFICIENT;
	return type == CKA_VALUE;
}

static CK_RV read_attribute(const struct object *object, CK_ATTRIBUTE *attribute) {
	struct span value;
	if (!find_attribute(object, attribute->type, &value))
		return is_sensitive(object, attribute->type) ? CKR_ATTRIBUTE_SENSITIVE : CKR_ATTRIBUTE_TYPE_INVALID;
	TRY(output_size(attribute->pValue, &attribute->ulValueLen, value.size));
	if (attribute->pValue && value.size)
		memcpy(attribute->pValue, value.data, value.size);
	return CKR_OK;
}

CK_RV C_GetAttributeValue(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE object, CK_ATTRIBUTE_PTR template,
                          CK_ULONG count) {
	ENTER_SESSION(handle);
	if (!template)
		return CKR_ARGUMENTS_BAD;
	struct table_entry *entry;
	TRY(handle_get(session->slot, object, &entry));
	CK_RV result = CKR_OK;
	for (CK_ULONG i = 0; i < count; i++) {
		CK_RV code = read_attribute(&entry->object, &template[i]);
		if (code == CKR_OK)
			continue;
		template[i].ulValueLen = CK_UNAVAILABLE_INFORMATION;
		result = code;
	}
	return result;
}

CK_RV C_GetObjectSize(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE object, CK_ULONG_PTR size) {
	ENTER_SESSION(handle);
	if (!size)
		return CKR_ARGUMENTS_BAD;
	struct table_entry *entry;
	TRY(handle_get(session->slot, object, &entry));
	*size = entry->encoded.size;
	return CKR_OK;
}

CK_RV C_SetAttributeValue(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE object, CK_ATTRIBUTE_PTR template,
                          CK_ULONG count) {
	ENTER_SESSION(handle);
	if (!template)
		return CKR_ARGUMENTS_BAD;
	struct table_entry *entry;
	TRY(handle_get(session->slot, object, &entry));
	TRY(session_check_writable(session));
	CALL(call);
	session_call_begin(&call, OP_SET, session);
	put_bytes(&call.request, entry->object.id);
	put_bytes(&call.request, entry->object.attributes);
	TRY(put_template(&call.request, template, count));
	TRY(session_call_run(&call, &session));
	return call.result.size ? handle_add(session->slot, get_bytes(&call.result), &object) : CKR_OK;
}

CK_RV C_CreateObject(CK_SESSION_HANDLE handle, CK_ATTRIBUTE_PTR template, CK_ULONG count, CK_OBJECT_HANDLE_PTR out) {
	ENTER_SESSION(handle);
	if (!template || !out)
		return CKR_ARGUMENTS_BAD;
	TRY(session_check_writable(session));
	CALL(call);
	session_call_begin(&call, OP_CREATE, session);
	TRY(put_template(&call.request, template, count));
	TRY(session_call_run(&call, &session));
	return handle_add(session->slot, get_bytes(&call.result), out);
}

CK_RV C_CopyObject(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE object, CK_ATTRIBUTE_PTR template, CK_ULONG count,
                   CK_OBJECT_HANDLE_PTR out) {
	ENTER_SESSION(handle);
	if ((count && !template) || !out)
		return CKR_ARGUMENTS_BAD;
	struct table_entry *entry;
	TRY(handle_get(session->slot, object, &entry));
	return report(CKR_ACTION_PROHIBITED, "objects cannot be copied");
}

CK_RV C_DestroyObject(CK_SESSION_HANDLE handle, CK_OBJECT_HANDLE object) {
	ENTER_SESSION(handle);
	struct table_entry *entry;
	TRY(handle_get(session->slot, object, &entry));
	TRY(session_check_writable(session));
	CALL(call);
	session_call_begin(&call, OP_DESTROY, session);
	put_bytes(&call.request, entry->object.id);
	CK_RV code = session_call_run(&call, &session);
	if (code != CKR_OK && code != CKR_OBJECT_HANDLE_INVALID)
		return code;
	handle_invalidate(object);
	return call.resent ? CKR_OK : code;
}

CK_RV C_GenerateKeyPair(CK_SESSION_HANDLE handle, CK_MECHANISM_PTR mechanism, CK_ATTRIBUTE_PTR public_template,
                        CK_ULONG public_count, CK_ATTRIBUTE_PTR private_template, CK_ULONG private_count,
                        CK_OBJECT_HANDLE_PTR public_key, CK_OBJECT_HANDLE_PTR private_key) {
	ENTER_SESSION(handle);
	if (!mechanism || !public_key || !private_key)
		return CKR_ARGUMENTS_BAD;
	// GnuTLS 3.7 generates Ed25519 keys with the signing mechanism.
	CK_MECHANISM_TYPE type = mechanism->mechanism == CKM_EDDSA ? CKM_EC_EDWARDS_KEY_PAIR_GEN : mechanism->mechanism;
	if (!mechanism_get(type, CKF_GENERATE_KEY_PAIR))
		return report(CKR_MECHANISM_INVALID, "mechanism 0x%lx cannot generate key pairs", type);
	if (mechanism->ulParameterLen)
		return CKR_MECHANISM_PARAM_INVALID;
	TRY(session_check_writable(session));
	uint8_t nonce[16]; // makes the request safe to resend
	if (getentropy(nonce, sizeof nonce))
		return report(CKR_FUNCTION_FAILED, "getentropy failed");
	CALL(call);
	session_call_begin(&call, OP_GENERATE, session);
	put_number(&call.request, type);
	put_bytes(&call.request, SPAN(nonce, sizeof nonce));
	TRY(put_template(&call.request, public_template, public_count));
	TRY(put_template(&call.request, private_template, private_count));
	TRY(session_call_run(&call, &session));
	TRY(handle_add(session->slot, get_bytes(&call.result), public_key));
	return handle_add(session->slot, get_bytes(&call.result), private_key);
}
