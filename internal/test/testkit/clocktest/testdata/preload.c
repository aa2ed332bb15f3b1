// This library adds the seconds in the file $CLOCKTEST_FILE to the wall clock of Redis.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const int64_t none;
static const volatile int64_t *seconds = &none;

__attribute__((constructor)) static void map_file(void) {
	int fd = open(getenv("CLOCKTEST_FILE"), O_RDONLY);
	seconds = mmap(NULL, sizeof *seconds, PROT_READ, MAP_SHARED, fd, 0);
	if (seconds == MAP_FAILED) abort();
	close(fd);
}

int clock_gettime(clockid_t id, struct timespec *now) {
	int result = syscall(SYS_clock_gettime, id, now);
	if (id == CLOCK_REALTIME) now->tv_sec += *seconds;
	return result;
}

int gettimeofday(struct timeval *now, void *zone) {
	int result = syscall(SYS_gettimeofday, now, zone);
	now->tv_sec += *seconds;
	return result;
}

time_t time(time_t *out) {
	time_t now = syscall(SYS_time, NULL) + *seconds;
	if (out) *out = now;
	return now;
}

// The kernel takes a deadline by the machine's clock. Without this, jemalloc's thread would spin.
int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *deadline) {
	struct timespec real = {deadline->tv_sec - *seconds, deadline->tv_nsec};
	return pthread_cond_clockwait(cond, mutex, CLOCK_REALTIME, &real);
}
