#include "textflag.h"
#include "neon_arm64.h"

// All loops here take 16 floats at a time.

#define PRODUCT(a, b)    FMUL_2D(b, a, a)
#define DIFFERENCE(a, b) FSUB_2D(b, a, a); FMUL_2D(a, a, a)

// SUM_FOUR adds the terms of the four floats in a and b to two registers of sums.
#define SUM_FOUR(term, a, b, low, high) \
	FCVTL_2D(a, 24)       \
	FCVTL_2D(b, 25)       \
	FCVTL2_2D(a, 26)      \
	FCVTL2_2D(b, 27)      \
	term(24, 25)          \
	term(26, 27)          \
	FADD_2D(24, low, low) \
	FADD_2D(26, high, high)

// SUM adds a term for each of the R1 floats at R0 and R2 to the sums at R3.
#define SUM(term) \
	ADD    $64, R3, R4                              \
	VLD1   (R3), [V0.D2, V1.D2, V2.D2, V3.D2]       \
	VLD1   (R4), [V4.D2, V5.D2, V6.D2, V7.D2]       \
loop:                                               \
	VLD1.P 64(R0), [V16.S4, V17.S4, V18.S4, V19.S4] \
	VLD1.P 64(R2), [V20.S4, V21.S4, V22.S4, V23.S4] \
	SUM_FOUR(term, 16, 20, 0, 1)                    \
	SUM_FOUR(term, 17, 21, 2, 3)                    \
	SUM_FOUR(term, 18, 22, 4, 5)                    \
	SUM_FOUR(term, 19, 23, 6, 7)                    \
	SUBS   $16, R1                                  \
	BGT    loop                                     \
	VST1   [V0.D2, V1.D2, V2.D2, V3.D2], (R3)       \
	VST1   [V4.D2, V5.D2, V6.D2, V7.D2], (R4)

// func productsNEON(a, b []float32, sums *[Width]float64)
TEXT ·productsNEON(SB), NOSPLIT, $0-56
	MOVD a_base+0(FP), R0
	MOVD a_len+8(FP), R1
	MOVD b_base+24(FP), R2
	MOVD sums+48(FP), R3
	SUM(PRODUCT)
	RET

// func differencesNEON(a, b []float32, sums *[Width]float64)
TEXT ·differencesNEON(SB), NOSPLIT, $0-56
	MOVD a_base+0(FP), R0
	MOVD a_len+8(FP), R1
	MOVD b_base+24(FP), R2
	MOVD sums+48(FP), R3
	SUM(DIFFERENCE)
	RET

// func topBitsNEON(v []float32) uint32
TEXT ·topBitsNEON(SB), NOSPLIT, $0-28
	MOVD v_base+0(FP), R0
	MOVD v_len+8(FP), R1
	ZERO(V4)

loop:
	VLD1.P 64(R0), [V0.S4, V1.S4, V2.S4, V3.S4]
	VSHL   $1, V0.S4, V0.S4                     // drops the sign
	VSHL   $1, V1.S4, V1.S4
	VSHL   $1, V2.S4, V2.S4
	VSHL   $1, V3.S4, V3.S4
	VUMAX  V1.S4, V0.S4, V0.S4
	VUMAX  V3.S4, V2.S4, V2.S4
	VUMAX  V2.S4, V0.S4, V0.S4
	VUMAX  V0.S4, V4.S4, V4.S4
	SUBS   $16, R1
	BGT    loop
	UMAXV_4S(4, 0)
	VMOV   V0.S[0], R0
	LSRW   $1, R0
	MOVW   R0, ret+24(FP)
	RET

// ROUND turns four floats into their steps, and makes their rests, in 32 bits each. V16 has the factor, V17
// RestsPerStep.
#define ROUND(v, rests) \
	FMUL_4S(16, v, rests)     \
	FCVTNS_4S(rests, v)       \
	SCVTF_4S(v, 18)           \
	FSUB_4S(18, rests, rests) \
	FMUL_4S(17, rests, rests) \
	FCVTNS_4S(rests, rests)

// NARROW stores the 16 numbers of a to d as bytes.
#define NARROW(a, b, c, d, to) \
	VUZP1  b.H8, a.H8, a.H8    \
	VUZP1  d.H8, c.H8, c.H8    \
	VUZP1  c.B16, a.B16, a.B16 \
	VST1.P [a.B16], 16(to)

// func roundNEON(v []float32, factor float32, steps, rests []int8)
TEXT ·roundNEON(SB), NOSPLIT, $0-80
	MOVD  v_base+0(FP), R0
	MOVD  v_len+8(FP), R1
	MOVWU factor+24(FP), R2
	VDUP  R2, V16.S4
	MOVD  $0x437e0000, R2       // 254.0
	VDUP  R2, V17.S4
	MOVD  steps_base+32(FP), R2
	MOVD  rests_base+56(FP), R3

loop:
	VLD1.P 64(R0), [V0.S4, V1.S4, V2.S4, V3.S4]
	ROUND(0, 4)
	ROUND(1, 5)
	ROUND(2, 6)
	ROUND(3, 7)
	NARROW(V0, V1, V2, V3, R2)
	NARROW(V4, V5, V6, V7, R3)
	SUBS   $16, R1
	BGT    loop
	RET
