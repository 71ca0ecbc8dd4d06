package script

/*
#cgo CFLAGS: -D_GNU_SOURCE
#include <pthread.h>
#include <sys/resource.h>

// Threads usually have 8 MB of stack on Linux. Those of musl have 128 kB, though, and a process may be started with a lower
// limit. The parser ends the whole process if its stack overflows, so ensure_stack_size sets the usual size.
__attribute__((constructor)) static void ensure_stack_size(void) {
	const size_t want = 8 << 20;
	struct rlimit first; // applies to the first thread, whose stack can still grow
	if (getrlimit(RLIMIT_STACK, &first) == 0 && first.rlim_cur < want) {
		first.rlim_cur = first.rlim_max < want ? first.rlim_max : want;
		setrlimit(RLIMIT_STACK, &first);
	}
	pthread_attr_t others;
	size_t size;
	if (pthread_getattr_default_np(&others) != 0)
		return;
	if (pthread_attr_getstacksize(&others, &size) == 0 && size < want && pthread_attr_setstacksize(&others, want) == 0)
		pthread_setattr_default_np(&others);
	pthread_attr_destroy(&others);
}
*/
import "C"

// maxDepth is the deepest nesting of words in a statement that the parser gets.
const maxDepth = 4_000
