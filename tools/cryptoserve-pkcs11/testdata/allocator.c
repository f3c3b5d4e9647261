// A host that replaces the allocator, as jemalloc does, and loads the library with RTLD_DEEPBIND. The library then calls
// libc's allocator, while libc calls this one. Each aborts when it is given a block of the other.
#include <stdint.h>

#include "host.h"

struct header {
	size_t size;
	size_t zero; // glibc expects a block's size here
};

static struct header arena[1 << 20];
static size_t used;

static void *allocate(size_t size) {
	struct header *header = &arena[used];
	used += 2 + size / sizeof *header;
	if (used > sizeof arena / sizeof *arena)
		abort();

	header->size = size;
	return header + 1;
}

static size_t size_of(void *block) {
	if ((uintptr_t)block - (uintptr_t)arena >= sizeof arena)
		abort();
	return ((struct header *)block)[-1].size;
}

void *malloc(size_t size) { return allocate(size); }

void *calloc(size_t count, size_t size) { return allocate(count * size); } // blocks are never reused

void free(void *block) {
	if (block)
		memset(block, 0xdd, size_of(block));
}

void *realloc(void *block, size_t size) {
	void *moved = allocate(size);
	if (block)
		memcpy(moved, block, size < size_of(block) ? size : size_of(block));

	free(block);
	return moved;
}

static void use_everything(void) {
	start();

	size_t before = used;
	OK(p->C_FindObjectsInit(session, NULL, 0));
	OK(p->C_FindObjectsFinal(session));
	CHECK(used > before); // the nodes of tsearch

	before = used;
	OK(sign(session));
	CHECK(used == before); // the library's own buffers

	WANT(sign(session + 1), CKR_SESSION_HANDLE_INVALID); // writes a timestamp to the log
	OK(p->C_Finalize(NULL));
}

// deepbind reaches each libc function that allocates for the library: the search tree, the file actions of posix_spawn,
// the time zone, the fork handlers and thread-local storage.
static void deepbind(void) {
	for (int keys = 0; keys < 10; keys++) { // enough to grow the table of handles
		start();
		OK(p->C_Finalize(NULL));
	}

	use_everything();
	in_child(use_everything);

	signal_helper(SIGKILL);
	use_everything();
	OK(dlclose(loaded));
}

int main(int count, char **args) {
	CHECK(count == 5);
	load_flags = RTLD_DEEPBIND;
	set_up(args);

	SCENARIO(deepbind)
	return 2;
}
