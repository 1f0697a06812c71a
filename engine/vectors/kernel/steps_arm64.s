#include "textflag.h"
#include "neon_arm64.h"

// DOTS takes four vectors at a time; beyond the end of the list it repeats the first. multiply adds the products of the
// query in V8 with a register of steps to one of sums. R0: the query; R1: its length; R2: the list of vectors; R3: how
// many are left; R4: their results.
#define DOTS(multiply) \
four:                           \
	MOVD   (R2), R5             \
	MOVD   R5, R6               \
	MOVD   R5, R7               \
	MOVD   R5, R8               \
	CMP    $2, R3               \
	BLT    loaded               \
	MOVD   8(R2), R6            \
	BEQ    loaded               \
	MOVD   16(R2), R7           \
	CMP    $4, R3               \
	BLT    loaded               \
	MOVD   24(R2), R8           \
loaded:                         \
	ZERO(V0)                    \
	ZERO(V1)                    \
	ZERO(V2)                    \
	ZERO(V3)                    \
	MOVD   R0, R9               \
	MOVD   R1, R10              \
loop:                           \
	VLD1.P 16(R9), [V8.B16]     \
	VLD1.P 16(R5), [V4.B16]     \
	VLD1.P 16(R6), [V5.B16]     \
	VLD1.P 16(R7), [V6.B16]     \
	VLD1.P 16(R8), [V7.B16]     \
	multiply(4, 0)              \
	multiply(5, 1)              \
	multiply(6, 2)              \
	multiply(7, 3)              \
	SUBS   $16, R10             \
	BGT    loop                 \
	VADDP  V1.S4, V0.S4, V0.S4  \
	VADDP  V3.S4, V2.S4, V2.S4  \
	VADDP  V2.S4, V0.S4, V0.S4  \
	CMP    $4, R3               \
	BLT    few                  \
	VST1.P [V0.S4], 16(R4)      \
	ADD    $32, R2              \
	SUBS   $4, R3               \
	BGT    four                 \
	RET                         \
few:                            \
	VST1.P V0.S[0], 4(R4)       \
	VEXT   $4, V0.B16, V0.B16, V0.B16 \
	SUBS   $1, R3               \
	BGT    few                  \
	RET

#define AT_ONCE(steps, sums) SDOT_4S(8, steps, sums)

// Two products fit into 16 bits, as no step is -128.
#define BY_HALVES(steps, sums) \
	SMULL_8H(8, steps, 9)  \
	SMLAL2_8H(8, steps, 9) \
	SADALP_4S(9, sums)

// func dotsSDOT(q []int8, at []unsafe.Pointer, out []int32)
TEXT ·dotsSDOT(SB), NOSPLIT, $0-72
	MOVD q_base+0(FP), R0
	MOVD q_len+8(FP), R1
	MOVD at_base+24(FP), R2
	MOVD at_len+32(FP), R3
	MOVD out_base+48(FP), R4
	DOTS(AT_ONCE)

// func dotsNEON(q []int8, at []unsafe.Pointer, out []int32)
TEXT ·dotsNEON(SB), NOSPLIT, $0-72
	MOVD q_base+0(FP), R0
	MOVD q_len+8(FP), R1
	MOVD at_base+24(FP), R2
	MOVD at_len+32(FP), R3
	MOVD out_base+48(FP), R4
	DOTS(BY_HALVES)

// func prefetch(at []unsafe.Pointer, bytes int)
TEXT ·prefetch(SB), NOSPLIT, $0-32
	MOVD at_base+0(FP), R0
	MOVD at_len+8(FP), R1
	MOVD bytes+24(FP), R2
	SUB  $1, R2

next:
	MOVD.P 8(R0), R3
	ADD    R2, R3, R4

line:
	PRFM (R3), PLDL1KEEP
	ADD  $64, R3
	CMP  R4, R3
	BLO  line
	PRFM (R4), PLDL1KEEP
	SUBS $1, R1
	BGT  next
	RET
