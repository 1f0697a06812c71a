#include "textflag.h"
#include "neon_arm64.h"

// COUNT adds to each byte of sums the bits in which signs differ from V8.
#define COUNT(signs, sums) \
	VEOR V8.B16, signs.B16, signs.B16 \
	VCNT signs.B16, signs.B16         \
	VADD signs.B16, sums.B16, sums.B16

// func levelsNEON(q, groups []uint64, out []uint16)
TEXT ·levelsNEON(SB), NOSPLIT, $0-72
	MOVD groups_base+24(FP), R2
	MOVD out_base+48(FP), R3
	MOVD out_len+56(FP), R4

group:
	MOVD q_base+0(FP), R0
	MOVD q_len+8(FP), R1
	ZERO(V0)
	ZERO(V1)
	ZERO(V2)
	ZERO(V3)

word:
	VLD1R.P 8(R0), [V8.D2]
	VLD1.P  64(R2), [V4.B16, V5.B16, V6.B16, V7.B16]
	COUNT(V4, V0)
	COUNT(V5, V1)
	COUNT(V6, V2)
	COUNT(V7, V3)
	SUBS    $1, R1
	BGT     word
	UADDLP_8H(0, 0)
	UADDLP_8H(1, 1)
	UADDLP_8H(2, 2)
	UADDLP_8H(3, 3)
	VADDP   V1.H8, V0.H8, V0.H8
	VADDP   V3.H8, V2.H8, V2.H8
	VADDP   V2.H8, V0.H8, V0.H8
	VST1.P  [V0.H8], 16(R3)
	SUBS    $8, R4
	BGT     group
	RET

// WEIGHTS gives each byte of V17 its own bit of eight.
#define WEIGHTS \
	MOVD $0x8040201008040201, R4 \
	VDUP R4, V17.D2

// STORE_BITS stores a bit at R2 for each of the 64 bytes of V20 to V23, which are 0 or 255.
#define STORE_BITS \
	VAND   V17.B16, V20.B16, V20.B16 \
	VAND   V17.B16, V21.B16, V21.B16 \
	VAND   V17.B16, V22.B16, V22.B16 \
	VAND   V17.B16, V23.B16, V23.B16 \
	VADDP  V21.B16, V20.B16, V20.B16 \
	VADDP  V23.B16, V22.B16, V22.B16 \
	VADDP  V22.B16, V20.B16, V20.B16 \
	VADDP  V20.B16, V20.B16, V20.B16 \
	VST1.P [V20.B8], 8(R2)

// AT_MOST sets a byte for each of 16 levels that is not above V16.
#define AT_MOST(bytes) \
	VLD1.P 32(R0), [V0.H8, V1.H8] \
	CMHS_8H(0, 16, 0)             \
	CMHS_8H(1, 16, 1)             \
	VUZP1  V1.B16, V0.B16, bytes.B16

// func atMostNEON(levels []uint16, limit uint16, out []uint64)
TEXT ·atMostNEON(SB), NOSPLIT, $0-56
	MOVD  levels_base+0(FP), R0
	MOVHU limit+24(FP), R1
	MOVD  out_base+32(FP), R2
	MOVD  out_len+40(FP), R3
	VDUP  R1, V16.H8
	WEIGHTS

loop:
	AT_MOST(V20)
	AT_MOST(V21)
	AT_MOST(V22)
	AT_MOST(V23)
	STORE_BITS
	SUBS $1, R3
	BGT  loop
	RET

// NEGATIVE sets a byte for each of 16 floats that has its sign set.
#define NEGATIVE(bytes) \
	VLD1.P 64(R0), [V0.S4, V1.S4, V2.S4, V3.S4] \
	VUZP2  V1.H8, V0.H8, V0.H8                  \
	VUZP2  V3.H8, V2.H8, V2.H8                  \
	VUZP2  V2.B16, V0.B16, V0.B16               \
	CMLT0_16B(0, bytes)

// func signBitsNEON(v []float32, out []uint64)
TEXT ·signBitsNEON(SB), NOSPLIT, $0-48
	MOVD v_base+0(FP), R0
	MOVD out_base+24(FP), R2
	MOVD out_len+32(FP), R3
	WEIGHTS

loop:
	NEGATIVE(20)
	NEGATIVE(21)
	NEGATIVE(22)
	NEGATIVE(23)
	STORE_BITS
	SUBS $1, R3
	BGT  loop
	RET

// func widenNEON(steps []int8, out []float32)
TEXT ·widenNEON(SB), NOSPLIT, $0-48
	MOVD steps_base+0(FP), R0
	MOVD steps_len+8(FP), R1
	MOVD out_base+24(FP), R2

loop:
	VLD1.P 8(R0), [V2.B8]
	SXTL_8H(2, 2)
	SXTL_4S(2, 0)
	SXTL2_4S(2, 1)
	SCVTF_4S(0, 0)
	SCVTF_4S(1, 1)
	VST1.P [V0.S4, V1.S4], 32(R2)
	SUBS   $8, R1
	BGT    loop
	RET

// func mixNEON(a, b []float32, flips []uint32, out []float32)
TEXT ·mixNEON(SB), NOSPLIT, $0-96
	MOVD a_base+0(FP), R0
	MOVD a_len+8(FP), R1
	MOVD b_base+24(FP), R2
	MOVD flips_base+48(FP), R3
	MOVD out_base+72(FP), R4

loop:
	VLD1.P 16(R0), [V0.S4]
	VLD1.P 16(R2), [V1.S4]
	VLD1.P 16(R3), [V2.S4]
	VEOR   V2.B16, V0.B16, V0.B16
	FADD_4S(1, 0, 2)
	FSUB_4S(1, 0, 3)
	VST2.P [V2.S4, V3.S4], 32(R4)
	SUBS   $4, R1
	BGT    loop
	RET
