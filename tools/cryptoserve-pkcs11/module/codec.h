// The channel's encoding; see ../DESIGN.md.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MAX_SLOTS 256

// A buffer owns its data, and zeroizes it when it grows or is freed. After a failed allocation it ignores writes.
struct buffer {
	uint8_t *data;
	size_t size, capacity;
	bool failed;
};

// A span refers to data that it does not own. Reading consumes it. After a read past the end, all reads return zero.
struct span {
	const uint8_t *data;
	size_t size;
	bool failed;
};

bool buffer_reserve(struct buffer *b, size_t more);
void buffer_append(struct buffer *b, const void *data, size_t size);
bool buffer_set(struct buffer *b, struct span value);
void buffer_free(struct buffer *b);
struct span buffer_span(const struct buffer *b);

void put_number(struct buffer *b, uint64_t value);
void put_bytes(struct buffer *b, struct span value);
uint64_t get_number(struct span *s);
struct span get_bytes(struct span *s);

struct response {
	uint64_t code;
	struct span message, learned, result;
};

struct configuration {
	struct span settings, log_file;
	uint64_t timeout, keygen_timeout; // milliseconds
	size_t slots;
	struct {
		struct span label, serial;
	} tokens[MAX_SLOTS];
};

struct object {
	struct span id, reference, attributes;
	uint64_t signature_size;
};

// The decoders return false unless the input is exactly one valid value. Their results point into the input.
bool decode_response(struct span s, struct response *out);
bool decode_configuration(struct span s, struct configuration *out);
bool decode_object(struct span s, struct object *out);
bool find_attribute(const struct object *o, uint64_t type, struct span *value);
