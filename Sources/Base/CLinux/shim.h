#include <sys/epoll.h>
#include <sys/eventfd.h>

// accept4(2), memfd_create(2) and pthread_setname_np(3): glibc declares them for GNU sources alone. Their headers belong
// to Swift's own module of glibc and must not be included here too.
extern int holdfast_accept4(int descriptor, void *address, void *length, int flags) __asm__("accept4");
extern int holdfast_memfd_create(const char *name, unsigned int flags) __asm__("memfd_create");
extern int holdfast_set_timer_slack(int option, unsigned long nanoseconds) __asm__("prctl");
extern int holdfast_name_thread(unsigned long thread, const char *name) __asm__("pthread_setname_np");

// pidfd_open(2): glibc has it from 2.36 on, and a program that asks for it would not start with an older one. The
// number is the same on all architectures.
extern long holdfast_call(long number, ...) __asm__("syscall");
static inline int holdfast_open_process(int process, unsigned int flags) {
  return (int)holdfast_call(434, process, flags);
}

// Its flag, MFD_CLOEXEC, is declared there too.
static inline int holdfast_open_memory(const char *name) { return holdfast_memfd_create(name, 1); }

// madvise(2) with MADV_DONTNEED, for the pages of the program's own code. The linker sets both ends.
extern const char holdfast_code_start[] __asm__("__executable_start");
extern const char holdfast_code_end[] __asm__("etext");
extern int holdfast_advise(void *start, unsigned long length, int advice) __asm__("madvise");
static inline int holdfast_forget_code(void) {
  unsigned long length = (unsigned long)(holdfast_code_end - holdfast_code_start);
  return holdfast_advise((void *)holdfast_code_start, length, 4);
}
