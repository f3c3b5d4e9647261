#include "codec.h"

#include <endian.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

void buffer_free(struct buffer *b) {
	if (b->data)
		explicit_bzero(b->data, b->size);
	free(b->data);
	*b = (struct buffer){0};
}

bool buffer_reserve(struct buffer *b, size_t more) {
	if (b->failed || more <= b->capacity - b->size)
		return !b->failed;
	size_t size = b->size;
	size_t capacity = 2 * size + more;
	uint8_t *data = size < INT_MAX / 2 && more < INT_MAX / 2 ? malloc(capacity) : NULL;
	if (!data) {
		b->failed = true;
		return false;
	}
	if (size)
		memcpy(data, b->data, size);
	buffer_free(b); // realloc could leave a copy of the PIN behind
	*b = (struct buffer){data, size, capacity, false};
	return true;
}

void buffer_append(struct buffer *b, const void *data, size_t size) {
	if (!size || !buffer_reserve(b, size))
		return;
	memcpy(b->data + b->size, data, size);
	b->size += size;
}

// buffer_set replaces the contents, or leaves them unchanged and returns false.
bool buffer_set(struct buffer *b, struct span value) {
	struct buffer copy = {0};
	buffer_append(&copy, value.data, value.size);
	if (copy.failed)
		return false;
	buffer_free(b);
	*b = copy;
	return true;
}

struct span buffer_span(const struct buffer *b) { return (struct span){b->data, b->size, false}; }

void put_number(struct buffer *b, uint64_t value) {
	value = htobe64(value);
	buffer_append(b, &value, sizeof value);
}

void put_bytes(struct buffer *b, struct span value) {
	uint32_t size = htobe32((uint32_t)value.size); // the second append fails if this truncates
	buffer_append(b, &size, sizeof size);
	buffer_append(b, value.data, value.size);
}

static struct span take(struct span *s, size_t size) {
	if (s->failed || size > s->size) {
		*s = (struct span){.failed = true};
		return *s;
	}
	struct span head = {s->data, size, false};
	if (size)
		s->data += size;
	s->size -= size;
	return head;
}

static uint64_t get_integer(struct span *s, size_t size) {
	struct span digits = take(s, size);
	uint64_t value = 0;
	for (size_t i = 0; i < digits.size; i++)
		value = value << 8 | digits.data[i];
	return value;
}

uint64_t get_number(struct span *s) { return get_integer(s, 8); }

struct span get_bytes(struct span *s) { return take(s, get_integer(s, 4)); }

bool decode_response(struct span s, struct response *out) {
	out->code = get_number(&s);
	out->message = get_bytes(&s);
	out->learned = get_bytes(&s);
	out->result = get_bytes(&s);
	return !s.failed && !s.size && out->code <= UINT32_MAX;
}

bool decode_configuration(struct span s, struct configuration *out) {
	out->settings = get_bytes(&s);
	out->log_file = get_bytes(&s);
	out->timeout = get_number(&s);
	out->keygen_timeout = get_number(&s);
	for (out->slots = 0; s.size && out->slots < MAX_SLOTS; out->slots++) {
		out->tokens[out->slots].label = get_bytes(&s);
		out->tokens[out->slots].serial = get_bytes(&s);
	}
	return !s.failed && !s.size && out->log_file.size < PATH_MAX && out->timeout < INT_MAX / 2 &&
	       out->keygen_timeout < INT_MAX / 2;
}

bool decode_object(struct span s, struct object *out) {
	out->id = get_bytes(&s);
	out->reference = get_bytes(&s);
	out->signature_size = get_number(&s);
	out->attributes = get_bytes(&s);
	struct span rest = out->attributes;
	while (rest.size) {
		get_number(&rest);
		get_bytes(&rest);
	}
	return !s.failed && !s.size && !rest.failed && out->id.size && out->signature_size <= UINT16_MAX;
}

bool find_attribute(const struct object *o, uint64_t type, struct span *value) {
	for (struct span rest = o->attributes; rest.size;) {
		uint64_t found = get_number(&rest);
		*value = get_bytes(&rest);
		if (found == type)
			return !rest.failed;
	}
	return false;
}
