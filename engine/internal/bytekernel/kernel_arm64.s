#include "textflag.h"

// func onesCount(b []byte) int
TEXT ·onesCount(SB), NOSPLIT, $0-32
	MOVD b_base+0(FP), R0
	MOVD b_len+8(FP), R1
	VEOR V4.B16, V4.B16, V4.B16

loop:
	VLD1.P  64(R0), [V0.B16, V1.B16, V2.B16, V3.B16]
	VCNT    V0.B16, V0.B16
	VCNT    V1.B16, V1.B16
	VCNT    V2.B16, V2.B16
	VCNT    V3.B16, V3.B16
	VADD    V1.B16, V0.B16, V0.B16
	VADD    V3.B16, V2.B16, V2.B16
	VADD    V2.B16, V0.B16, V0.B16
	VUADDLV V0.B16, V0
	VADD    V0.D2, V4.D2, V4.D2
	SUBS    $64, R1
	BNE     loop
	VMOV    V4.D[0], R0
	MOVD    R0, ret+24(FP)
	RET

// func spanBlocks(b []byte, all uint64) int
TEXT ·spanBlocks(SB), NOSPLIT, $0-40
	MOVD b_base+0(FP), R0
	MOVD b_len+8(FP), R1
	MOVD all+24(FP), R2
	VDUP R2, V4.D2
	MOVD ZR, R2

loop:
	VLD1.P 64(R0), [V0.B16, V1.B16, V2.B16, V3.B16]
	VEOR   V4.B16, V0.B16, V0.B16
	VEOR   V4.B16, V1.B16, V1.B16
	VEOR   V4.B16, V2.B16, V2.B16
	VEOR   V4.B16, V3.B16, V3.B16
	VORR   V1.B16, V0.B16, V0.B16
	VORR   V3.B16, V2.B16, V2.B16
	VORR   V2.B16, V0.B16, V0.B16
	VMOV   V0.D[0], R3
	VMOV   V0.D[1], R4
	ORR    R4, R3
	CBNZ   R3, done
	ADD    $64, R2
	CMP    R1, R2
	BLO    loop

done:
	MOVD R2, ret+32(FP)
	RET

// Each operation sets a to the result for a and b. V16 has all bits set, and V17 has none.
#define BOTH(a, b)    VAND b.B16, a.B16, a.B16
#define EITHER(a, b)  VORR b.B16, a.B16, a.B16
#define XOR(a, b)     VEOR b.B16, a.B16, a.B16
#define AND_NOT(a, b) VBIT b.B16, V17.B16, a.B16
#define NOR(a, b)     VORR b.B16, a.B16, a.B16; VEOR V16.B16, a.B16, a.B16

#define COMBINE(loop, OPERATION) \
loop:                                               \
	VLD1.P 64(R2), [V0.B16, V1.B16, V2.B16, V3.B16] \
	VLD1.P 64(R3), [V4.B16, V5.B16, V6.B16, V7.B16] \
	OPERATION(V0, V4)                               \
	OPERATION(V1, V5)                               \
	OPERATION(V2, V6)                               \
	OPERATION(V3, V7)                               \
	VST1.P [V0.B16, V1.B16, V2.B16, V3.B16], 64(R0) \
	SUBS   $64, R1                                  \
	BNE    loop                                     \
	RET

// func combine(op Op, dst, a, b []byte)
TEXT ·combine(SB), NOSPLIT, $0-80
	MOVBU op+0(FP), R4
	MOVD  dst_base+8(FP), R0
	MOVD  dst_len+16(FP), R1
	MOVD  a_base+32(FP), R2
	MOVD  b_base+56(FP), R3
	VMOVI $255, V16.B16
	VMOVI $0, V17.B16
	CMP   $1, R4
	BLO   and
	BEQ   or
	CMP   $3, R4
	BLO   xor
	BEQ   andNot
	COMBINE(nor, NOR)
	COMBINE(and, BOTH)
	COMBINE(or, EITHER)
	COMBINE(xor, XOR)
	COMBINE(andNot, AND_NOT)

// TALLY gives once the inverse of seen where b has a bit.
#define TALLY(once, seen, b) \
	VEOR V16.B16, seen.B16, V17.B16 \
	VBIT b.B16, V17.B16, once.B16   \
	VORR b.B16, seen.B16, seen.B16

// func tally(once, seen, b []byte)
TEXT ·tally(SB), NOSPLIT, $0-72
	MOVD  once_base+0(FP), R0
	MOVD  once_len+8(FP), R1
	MOVD  seen_base+24(FP), R2
	MOVD  b_base+48(FP), R3
	VMOVI $255, V16.B16

loop:
	VLD1   (R0), [V0.B16, V1.B16]
	VLD1   (R2), [V2.B16, V3.B16]
	VLD1.P 32(R3), [V4.B16, V5.B16]
	TALLY(V0, V2, V4)
	TALLY(V1, V3, V5)
	VST1.P [V0.B16, V1.B16], 32(R0)
	VST1.P [V2.B16, V3.B16], 32(R2)
	SUBS   $32, R1
	BNE    loop
	RET

// func maxPacked(registers, packed []byte)
TEXT ·maxPacked(SB), NOSPLIT, $0-48
	MOVD  registers_base+0(FP), R0
	MOVD  registers_len+8(FP), R1
	MOVD  packed_base+24(FP), R2
	VMOVI $63, V20.B16

loop:
	VLD3.P 48(R2), [V0.B16, V1.B16, V2.B16]
	VLD4   (R0), [V4.B16, V5.B16, V6.B16, V7.B16]
	VUSHR  $6, V0.B16, V17.B16
	VSLI   $2, V1.B16, V17.B16
	VUSHR  $4, V1.B16, V18.B16
	VSLI   $4, V2.B16, V18.B16
	VUSHR  $2, V2.B16, V19.B16
	VAND   V20.B16, V0.B16, V16.B16
	VAND   V20.B16, V17.B16, V17.B16
	VAND   V20.B16, V18.B16, V18.B16
	VUMAX  V16.B16, V4.B16, V4.B16
	VUMAX  V17.B16, V5.B16, V5.B16
	VUMAX  V18.B16, V6.B16, V6.B16
	VUMAX  V19.B16, V7.B16, V7.B16
	VST4.P [V4.B16, V5.B16, V6.B16, V7.B16], 64(R0)
	SUBS   $64, R1
	BNE    loop
	RET

// func pack(registers, packed []byte)
TEXT ·pack(SB), NOSPLIT, $0-48
	MOVD registers_base+0(FP), R0
	MOVD registers_len+8(FP), R1
	MOVD packed_base+24(FP), R2

loop:
	VLD4.P 64(R0), [V0.B16, V1.B16, V2.B16, V3.B16]
	VSLI   $6, V1.B16, V0.B16
	VUSHR  $2, V1.B16, V1.B16
	VSLI   $4, V2.B16, V1.B16
	VUSHR  $4, V2.B16, V2.B16
	VSLI   $2, V3.B16, V2.B16
	VST3.P [V0.B16, V1.B16, V2.B16], 48(R2)
	SUBS   $64, R1
	BNE    loop
	RET

// FOLD moves v forward by one block, and adds the 16 bytes at that place.
#define FOLD(next, v) \
	VPMULL  V16.D1, v.D1, V17.Q1       \
	VPMULL2 V16.D2, v.D2, v.Q1         \
	VEOR    next.B16, V17.B16, V17.B16 \
	VEOR    V17.B16, v.B16, v.B16

// func fold(sum uint64, b []byte, factors *[2]uint64, folded *[block]byte)
TEXT ·fold(SB), NOSPLIT, $0-48
	MOVD   sum+0(FP), R4
	MOVD   b_base+8(FP), R0
	MOVD   b_len+16(FP), R1
	MOVD   factors+32(FP), R2
	MOVD   folded+40(FP), R3
	VLD1   (R2), [V16.D2]
	VLD1.P 64(R0), [V0.B16, V1.B16, V2.B16, V3.B16]
	VMOVI  $0, V4.B16
	VMOV   R4, V4.D[0]
	VEOR   V4.B16, V0.B16, V0.B16
	SUB    $64, R1

loop:
	VLD1.P 64(R0), [V4.B16, V5.B16, V6.B16, V7.B16]
	FOLD(V4, V0)
	FOLD(V5, V1)
	FOLD(V6, V2)
	FOLD(V7, V3)
	SUBS   $64, R1
	BNE    loop
	VST1   [V0.B16, V1.B16, V2.B16, V3.B16], (R3)
	RET
