// Sessions and the login state, which all sessions of a slot share.
#include "module.h"

static struct session *sessions;
static CK_SESSION_HANDLE last_handle; // handles are not reused, even after C_Finalize
static struct {
	struct buffer pin; // empty unless the user is logged in
	bool rejected;     // the cluster rejected the PIN in the latest call, so C_Login may replace it
	unsigned long logouts;
} logins[MAX_SLOTS];

bool logged_in(CK_SLOT_ID slot) { return logins[slot].pin.size > 0; }

static bool authenticated(CK_SLOT_ID slot) { return logged_in(slot) && !logins[slot].rejected; }

static struct session *find(CK_SESSION_HANDLE handle) {
	struct session *session = sessions;
	while (session && session->handle != handle)
		session = session->next;
	return session;
}

CK_RV session_get(CK_SESSION_HANDLE handle, struct session **out) {
	*out = find(handle);
	if (!*out && handle != CK_INVALID_HANDLE)
		report(CKR_OK, "the session handle %lu is invalid or closed", handle);
	return *out ? CKR_OK : CKR_SESSION_HANDLE_INVALID;
}

CK_RV session_check_writable(const struct session *session) {
	if (!(session->flags & CKF_RW_SESSION))
		return CKR_SESSION_READ_ONLY;
	return logged_in(session->slot) ? CKR_OK : CKR_USER_NOT_LOGGED_IN;
}

CK_ULONG session_count(CK_SLOT_ID slot, CK_FLAGS flags) {
	CK_ULONG count = 0;
	for (struct session *s = sessions; s; s = s->next)
		count += s->slot == slot && s->flags & flags;
	return count;
}

void session_call_begin(struct call *call, enum operation operation, const struct session *session) {
	call_begin(call, operation, session->slot, buffer_span(&logins[session->slot].pin));
}

CK_RV session_call_run(struct call *call, struct session **session) {
	CK_SESSION_HANDLE handle = (*session)->handle;
	CK_SLOT_ID slot = (*session)->slot;
	unsigned long logouts = logins[slot].logouts;
	*session = NULL;
	CK_RV code = call_run(call);
	if (logins[slot].logouts == logouts && (code == CKR_OK || code == CKR_USER_NOT_LOGGED_IN))
		logins[slot].rejected = code != CKR_OK;
	TRY(code);
	*session = find(handle);
	if (!*session)
		return CKR_SESSION_CLOSED;
	return logins[slot].logouts == logouts ? CKR_OK : CKR_USER_NOT_LOGGED_IN;
}

static void log_out(CK_SLOT_ID slot) {
	buffer_free(&logins[slot].pin);
	logins[slot].logouts++;
	handle_invalidate_private(slot);
	for (struct session *s = sessions; s; s = s->next) {
		if (s->slot != slot)
			continue;
		signing_free(&s->signing);
		s->search.offset = s->search.handles.size;
	}
}

static void remove_session(struct session *session) {
	struct session **link = &sessions;
	while (*link != session)
		link = &(*link)->next;
	*link = session->next;
	signing_free(&session->signing);
	buffer_free(&session->search.handles);
	free(session);
}

void session_close_all(CK_SLOT_ID slot) {
	for (struct session *s = sessions, *next; s; s = next) {
		next = s->next;
		if (s->slot == slot)
			remove_session(s);
	}
	log_out(slot);
}

CK_RV C_OpenSession(CK_SLOT_ID slot, CK_FLAGS flags, CK_VOID_PTR application, CK_NOTIFY notify,
                    CK_SESSION_HANDLE_PTR out) {
	ENTER;
	(void)application;
	(void)notify; // callbacks are optional
	TRY(slot_check(slot));
	if (!out)
		return CKR_ARGUMENTS_BAD;
	if (!(flags & CKF_SERIAL_SESSION))
		return CKR_SESSION_PARALLEL_NOT_SUPPORTED;
	struct session *session = malloc(sizeof *session);
	if (!session)
		return CKR_HOST_MEMORY;
	flags &= CKF_SERIAL_SESSION | CKF_RW_SESSION;
	*session = (struct session){.next = sessions, .handle = ++last_handle, .slot = slot, .flags = flags};
	sessions = session;
	*out = session->handle;
	return CKR_OK;
}

CK_RV C_CloseSession(CK_SESSION_HANDLE handle) {
	ENTER_SESSION(handle);
	CK_SLOT_ID slot = session->slot;
	remove_session(session);
	if (!session_count(slot, CKF_SERIAL_SESSION))
		log_out(slot);
	return CKR_OK;
}

CK_RV C_CloseAllSessions(CK_SLOT_ID slot) {
	ENTER;
	TRY(slot_check(slot));
	session_close_all(slot);
	return CKR_OK;
}

CK_RV C_GetSessionInfo(CK_SESSION_HANDLE handle, CK_SESSION_INFO_PTR info) {
	ENTER_SESSION(handle);
	if (!info)
		return CKR_ARGUMENTS_BAD;
	*info = (CK_SESSION_INFO){.slotID = session->slot, .flags = session->flags};
	if (session->flags & CKF_RW_SESSION)
		info->state = authenticated(session->slot) ? CKS_RW_USER_FUNCTIONS : CKS_RW_PUBLIC_SESSION;
	else
		info->state = authenticated(session->slot) ? CKS_RO_USER_FUNCTIONS : CKS_RO_PUBLIC_SESSION;
	return CKR_OK;
}

CK_RV C_Login(CK_SESSION_HANDLE handle, CK_USER_TYPE user, CK_UTF8CHAR_PTR pin, CK_ULONG size) {
	ENTER_SESSION(handle);
	if (!pin)
		return CKR_ARGUMENTS_BAD;
	if (user == CKU_CONTEXT_SPECIFIC)
		return CKR_OPERATION_NOT_INITIALIZED;
	if (user != CKU_USER)
		return CKR_USER_TYPE_INVALID;
	CK_SLOT_ID slot = session->slot;
	if (authenticated(slot))
		return CKR_USER_ALREADY_LOGGED_IN;
	if (!size || size > MAX_PIN)
		return report(CKR_PIN_INCORRECT, "the PIN is empty or too long; use an application token");
	CALL(call);
	call_begin(&call, OP_LOGIN, slot, SPAN(pin, size));
	TRY(call_run(&call));
	if (!find(handle))
		return CKR_SESSION_CLOSED;
	if (authenticated(slot))
		return CKR_USER_ALREADY_LOGGED_IN;
	if (!buffer_set(&logins[slot].pin, SPAN(pin, size)))
		return CKR_HOST_MEMORY;
	logins[slot].rejected = false;
	return CKR_OK;
}

CK_RV C_Logout(CK_SESSION_HANDLE handle) {
	ENTER_SESSION(handle);
	if (!logged_in(session->slot))
		return CKR_USER_NOT_LOGGED_IN;
	log_out(session->slot);
	return CKR_OK;
}
