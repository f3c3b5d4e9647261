// A host that needs no more than glibc 2.28. It signs, and checks that the helper holds none of its descriptors.
#include "host.h"

#include <gnu/libc-version.h>

int main(int count, char **args) {
	CHECK(count == 5);
	CHECK(!strcmp(gnu_get_libc_version(), args[1]));

	int fds[2];
	OK(pipe(fds));
	int high = fcntl(fds[1], F_DUPFD, 900);
	CHECK(high >= 0);

	set_up(args);
	start();
	OK(sign(session));

	close(fds[1]);
	close(high);
	CHECK(read(fds[0], digest, 1) == 0);
	CHECK(find_helper() > 0);
	return 0;
}
