package yield

import "syscall"

// toThreads lets the kernel run other threads that wait for this processor. The system call sched_yield cannot fail.
func toThreads() { _, _, _ = syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) }
