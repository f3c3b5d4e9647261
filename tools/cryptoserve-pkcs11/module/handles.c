// The table of object handles. An object keeps its handle when a search returns it again.
//
// The low bits of a handle select the entry. The high bits are the epoch in which the handle was issued, so that an
// invalidated handle stays invalid when its entry is used again. Handles fit in 31 bits.
#include <search.h> // before module.h, whose ENTER would replace an enumerator

#include "module.h"

enum { INDEX_BITS = 20, INDEX_MASK = (1 << INDEX_BITS) - 1, EPOCHS = 1 << 11 };

static struct table_entry **entries;
static size_t count, capacity;
static void *by_id; // a tsearch tree of the entries
static CK_ULONG epoch;

static int compare(const void *left, const void *right) {
	const struct table_entry *a = left, *b = right;
	if (a->slot != b->slot)
		return a->slot < b->slot ? -1 : 1;
	if (a->object.id.size != b->object.id.size)
		return a->object.id.size < b->object.id.size ? -1 : 1;
	return memcmp(a->object.id.data, b->object.id.data, a->object.id.size);
}

static bool store(struct table_entry *entry, struct span encoded) {
	return buffer_set(&entry->encoded, encoded) && decode_object(buffer_span(&entry->encoded), &entry->object);
}

static void entry_free(void *entry) {
	buffer_free(&((struct table_entry *)entry)->encoded);
	free(entry);
}

static struct table_entry *insert(CK_SLOT_ID slot, struct span encoded) {
	if (count == capacity) {
		struct table_entry **grown = realloc(entries, (2 * capacity + 16) * sizeof *entries);
		if (!grown)
			return NULL;
		entries = grown;
		capacity = 2 * capacity + 16;
	}
	struct table_entry *entry = count < INDEX_MASK ? malloc(sizeof *entry) : NULL;
	if (!entry)
		return NULL;
	*entry = (struct table_entry){.slot = slot, .index = count};
	if (!store(entry, encoded) || !tsearch(entry, &by_id, compare)) {
		entry_free(entry);
		return NULL;
	}
	entries[count++] = entry;
	return entry;
}

CK_RV handle_add(CK_SLOT_ID slot, struct span encoded, CK_OBJECT_HANDLE *out) {
	struct table_entry wanted = {.slot = slot};
	if (!decode_object(encoded, &wanted.object))
		return invalid_response();
	struct table_entry **known = tfind(&wanted, &by_id, compare);
	struct table_entry *entry = known ? *known : insert(slot, encoded);
	if (!entry || (known && !store(entry, encoded)))
		return CKR_HOST_MEMORY;
	if (entry->handle == CK_INVALID_HANDLE)
		entry->handle = (epoch % EPOCHS) << INDEX_BITS | (entry->index + 1);
	*out = entry->handle;
	return CKR_OK;
}

static struct table_entry *find(CK_OBJECT_HANDLE handle) {
	size_t position = handle & INDEX_MASK;
	return position && position <= count && entries[position - 1]->handle == handle ? entries[position - 1] : NULL;
}

CK_RV handle_get(CK_SLOT_ID slot, CK_OBJECT_HANDLE handle, struct table_entry **out) {
	*out = find(handle);
	if (*out && (*out)->slot == slot) // a logout invalidates the handles of private keys
		return CKR_OK;
	if (handle != CK_INVALID_HANDLE)
		report(CKR_OK, "the object handle %lu is invalid or stale; log in and search again", handle);
	return CKR_OBJECT_HANDLE_INVALID;
}

void handle_invalidate(CK_OBJECT_HANDLE handle) {
	struct table_entry *entry = find(handle);
	if (entry)
		entry->handle = CK_INVALID_HANDLE;
	epoch++;
}

void handle_invalidate_private(CK_SLOT_ID slot) {
	for (size_t i = 0; i < count; i++)
		if (entries[i]->slot == slot && attribute_contains(&entries[i]->object, CKA_CLASS, CKO_PRIVATE_KEY))
			entries[i]->handle = CK_INVALID_HANDLE;
	epoch++;
}

void handle_free_all(void) {
	tdestroy(by_id, entry_free);
	free(entries);
	by_id = NULL;
	entries = NULL;
	count = capacity = 0;
	epoch++;
}

bool attribute_contains(const struct object *object, CK_ATTRIBUTE_TYPE type, CK_ULONG value) {
	struct span values;
	if (!find_attribute(object, type, &values))
		return false;
	for (size_t at = 0; at + sizeof value <= values.size; at += sizeof value)
		if (!memcmp(values.data + at, &value, sizeof value))
			return true;
	return false;
}
