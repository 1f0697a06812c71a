#include "textflag.h"

// All loops here take 16 floats at a time. AVX-512 would gain little: they wait for memory, or run once for a command.

#define PRODUCT(offset, sums) \
	VCVTPS2PD offset(SI), Y4 \
	VCVTPS2PD offset(DI), Y5 \
	VMULPD    Y5, Y4, Y4     \
	VADDPD    Y4, sums, sums

#define DIFFERENCE(offset, sums) \
	VCVTPS2PD offset(SI), Y4 \
	VCVTPS2PD offset(DI), Y5 \
	VSUBPD    Y5, Y4, Y4     \
	VMULPD    Y4, Y4, Y4     \
	VADDPD    Y4, sums, sums

// SUM adds a term for each of the CX floats at SI and DI to the sums at AX.
#define SUM(term) \
	VMOVUPD (AX), Y0   \
	VMOVUPD 32(AX), Y1 \
	VMOVUPD 64(AX), Y2 \
	VMOVUPD 96(AX), Y3 \
loop:                  \
	term(0, Y0)        \
	term(16, Y1)       \
	term(32, Y2)       \
	term(48, Y3)       \
	ADDQ    $64, SI    \
	ADDQ    $64, DI    \
	SUBQ    $16, CX    \
	JGT     loop       \
	VMOVUPD Y0, (AX)   \
	VMOVUPD Y1, 32(AX) \
	VMOVUPD Y2, 64(AX) \
	VMOVUPD Y3, 96(AX) \
	VZEROUPPER

// func productsAVX2(a, b []float32, sums *[Width]float64)
TEXT ·productsAVX2(SB), NOSPLIT, $0-56
	MOVQ a_base+0(FP), SI
	MOVQ a_len+8(FP), CX
	MOVQ b_base+24(FP), DI
	MOVQ sums+48(FP), AX
	SUM(PRODUCT)
	RET

// func differencesAVX2(a, b []float32, sums *[Width]float64)
TEXT ·differencesAVX2(SB), NOSPLIT, $0-56
	MOVQ a_base+0(FP), SI
	MOVQ a_len+8(FP), CX
	MOVQ b_base+24(FP), DI
	MOVQ sums+48(FP), AX
	SUM(DIFFERENCE)
	RET

// func topBitsAVX2(v []float32) uint32
TEXT ·topBitsAVX2(SB), NOSPLIT, $0-28
	MOVQ     v_base+0(FP), SI
	MOVQ     v_len+8(FP), CX
	VPCMPEQD Y4, Y4, Y4
	VPSRLD   $1, Y4, Y4
	VPXOR    X0, X0, X0
	VPXOR    X1, X1, X1

loop:
	VPAND        (SI), Y4, Y2
	VPAND        32(SI), Y4, Y3
	VPMAXUD      Y2, Y0, Y0
	VPMAXUD      Y3, Y1, Y1
	ADDQ         $64, SI
	SUBQ         $16, CX
	JGT          loop
	VPMAXUD      Y1, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPMAXUD      X1, X0, X0
	VPSHUFD      $0x4e, X0, X1
	VPMAXUD      X1, X0, X0
	VPSHUFD      $0xb1, X0, X1
	VPMAXUD      X1, X0, X0
	VMOVD        X0, AX
	MOVL         AX, ret+24(FP)
	VZEROUPPER
	RET

// ROUND makes 8 steps and their rests, in 32 bits each. Y8 has the factor, Y9 RestsPerStep.
#define ROUND(offset, steps, rests) \
	VMULPS    offset(SI), Y8, Y4 \
	VCVTPS2DQ Y4, steps          \
	VCVTDQ2PS steps, Y5          \
	VSUBPS    Y5, Y4, Y4         \
	VMULPS    Y9, Y4, Y4         \
	VCVTPS2DQ Y4, rests

// NARROW stores the 16 numbers of a and b as bytes.
#define NARROW(a, b, to) \
	VPACKSSDW    b, a, Y4      \
	VPERMQ       $0xd8, Y4, Y4 \
	VEXTRACTI128 $1, Y4, X5    \
	VPACKSSWB    X5, X4, X4    \
	VMOVDQU      X4, (to)      \
	ADDQ         $16, to

// func roundAVX2(v []float32, factor float32, steps, rests []int8)
TEXT ·roundAVX2(SB), NOSPLIT, $0-80
	MOVQ         v_base+0(FP), SI
	MOVQ         v_len+8(FP), CX
	VBROADCASTSS factor+24(FP), Y8
	MOVQ         steps_base+32(FP), DI
	MOVQ         rests_base+56(FP), DX
	MOVL         $0x437e0000, AX      // 254.0
	VMOVD        AX, X9
	VBROADCASTSS X9, Y9

loop:
	ROUND(0, Y0, Y2)
	ROUND(32, Y1, Y3)
	NARROW(Y0, Y1, DI)
	NARROW(Y2, Y3, DX)
	ADDQ $64, SI
	SUBQ $16, CX
	JGT  loop
	VZEROUPPER
	RET
