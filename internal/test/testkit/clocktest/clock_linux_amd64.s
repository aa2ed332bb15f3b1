#include "textflag.h"

#define SYS_clock_gettime 228

GLOBL seconds<>(SB), NOPTR, $8

// The runtime calls this in place of the kernel's vDSO, as a C function: DI has the clock's ID,
// which is 0 for the wall clock, and SI points to the result.
TEXT clockGettime<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ $SYS_clock_gettime, AX
	SYSCALL
	TESTL DI, DI
	JNE done
	MOVQ seconds<>(SB), CX
	MOVQ (CX), CX
	ADDQ CX, (SI)

done:
	RET

// func shiftClock(seconds *byte)
TEXT ·shiftClock(SB), NOSPLIT, $0-8
	MOVQ seconds+0(FP), AX
	MOVQ AX, seconds<>(SB)
	LEAQ clockGettime<>(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET
