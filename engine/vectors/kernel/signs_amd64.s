#include "textflag.h"

// func levelsAVX512(q, groups []uint64, out []uint16)
TEXT ·levelsAVX512(SB), NOSPLIT, $0-72
	MOVQ q_base+0(FP), SI
	MOVQ q_len+8(FP), DX
	MOVQ groups_base+24(FP), DI
	MOVQ out_base+48(FP), R8
	MOVQ out_len+56(FP), CX

group:
	VPXOR X0, X0, X0
	XORL  AX, AX

word:
	PREFETCHT0   2048(DI)
	VPBROADCASTQ (SI)(AX*8), Z1
	VPXORQ       (DI), Z1, Z1
	VPOPCNTQ     Z1, Z1
	VPADDQ       Z1, Z0, Z0
	ADDQ         $64, DI
	INCQ         AX
	CMPQ         AX, DX
	JLT          word
	VPMOVQW      Z0, X0
	VMOVDQU      X0, (R8)
	ADDQ         $16, R8
	SUBQ         $8, CX
	JGT          group
	VZEROUPPER
	RET

// The number of bits in each number from 0 to 15.
DATA ones<>+0(SB)/8, $0x0302020102010100
DATA ones<>+8(SB)/8, $0x0403030203020201
GLOBL ones<>(SB), RODATA|NOPTR, $16

// COUNT adds to each byte of sums the bits in which it differs from Y2. Y8 has ones, Y9 the lower half of each byte.
#define COUNT(offset, sums) \
	VPXOR   offset(DI), Y2, Y3 \
	VPSRLW  $4, Y3, Y4         \
	VPAND   Y9, Y3, Y3         \
	VPAND   Y9, Y4, Y4         \
	VPSHUFB Y3, Y8, Y3         \
	VPSHUFB Y4, Y8, Y4         \
	VPADDB  Y4, Y3, Y3         \
	VPADDB  Y3, sums, sums

// func levelsAVX2(q, groups []uint64, out []uint16)
TEXT ·levelsAVX2(SB), NOSPLIT, $0-72
	MOVQ           q_base+0(FP), SI
	MOVQ           q_len+8(FP), DX
	MOVQ           groups_base+24(FP), DI
	MOVQ           out_base+48(FP), R8
	MOVQ           out_len+56(FP), CX
	VBROADCASTI128 ones<>(SB), Y8
	MOVL           $0x0f, AX
	VMOVD          AX, X9
	VPBROADCASTB   X9, Y9
	VPXOR          X10, X10, X10

group:
	VPXOR X0, X0, X0
	VPXOR X1, X1, X1
	XORL  AX, AX

word:
	PREFETCHT0   2048(DI)
	VPBROADCASTQ (SI)(AX*8), Y2
	COUNT(0, Y0)
	COUNT(32, Y1)
	ADDQ         $64, DI
	INCQ         AX
	CMPQ         AX, DX
	JLT          word
	VPSADBW      Y10, Y0, Y0
	VPSADBW      Y10, Y1, Y1
	VPACKUSDW    Y1, Y0, Y0
	VPERMQ       $0xd8, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPACKUSDW    X1, X0, X0
	VMOVDQU      X0, (R8)
	ADDQ         $16, R8
	SUBQ         $8, CX
	JGT          group
	VZEROUPPER
	RET

// ABOVE sets a bit for each of 32 levels that is above Y8, by the sign of the difference.
#define ABOVE(first, second, bits) \
	VPSUBW    first(SI), Y8, Y0  \
	VPSUBW    second(SI), Y8, Y1 \
	VPACKSSWB Y1, Y0, Y0         \
	VPERMQ    $0xd8, Y0, Y0      \
	VPMOVMSKB Y0, bits

// func atMostAVX2(levels []uint16, limit uint16, out []uint64)
TEXT ·atMostAVX2(SB), NOSPLIT, $0-56
	MOVQ         levels_base+0(FP), SI
	MOVWLZX      limit+24(FP), AX
	MOVQ         out_base+32(FP), DI
	MOVQ         out_len+40(FP), CX
	VMOVD        AX, X8
	VPBROADCASTW X8, Y8

loop:
	ABOVE(0, 32, AX)
	ABOVE(64, 96, BX)
	SHLQ $32, BX
	ORQ  BX, AX
	NOTQ AX
	MOVQ AX, (DI)
	ADDQ $128, SI
	ADDQ $8, DI
	DECQ CX
	JGT  loop
	VZEROUPPER
	RET

// func widenAVX2(steps []int8, out []float32)
TEXT ·widenAVX2(SB), NOSPLIT, $0-48
	MOVQ steps_base+0(FP), SI
	MOVQ steps_len+8(FP), CX
	MOVQ out_base+24(FP), DI
	XORL AX, AX

loop:
	VPMOVSXBD (SI)(AX*1), Y0
	VCVTDQ2PS Y0, Y0
	VMOVUPS   Y0, (DI)(AX*4)
	ADDQ      $8, AX
	CMPQ      AX, CX
	JLT       loop
	VZEROUPPER
	RET

// func mixAVX2(a, b []float32, flips []uint32, out []float32)
TEXT ·mixAVX2(SB), NOSPLIT, $0-96
	MOVQ a_base+0(FP), SI
	MOVQ a_len+8(FP), CX
	MOVQ b_base+24(FP), BX
	MOVQ flips_base+48(FP), DX
	MOVQ out_base+72(FP), DI
	XORL AX, AX

loop:
	VMOVUPS    (SI)(AX*4), Y0
	VMOVUPS    (BX)(AX*4), Y1
	VXORPS     (DX)(AX*4), Y0, Y0
	VADDPS     Y1, Y0, Y2
	VSUBPS     Y1, Y0, Y3
	VUNPCKLPS  Y3, Y2, Y0
	VUNPCKHPS  Y3, Y2, Y1
	VPERM2F128 $0x20, Y1, Y0, Y2
	VPERM2F128 $0x31, Y1, Y0, Y3
	VMOVUPS    Y2, (DI)(AX*8)
	VMOVUPS    Y3, 32(DI)(AX*8)
	ADDQ       $8, AX
	CMPQ       AX, CX
	JLT        loop
	VZEROUPPER
	RET

// func signBitsAVX2(v []float32, out []uint64)
TEXT ·signBitsAVX2(SB), NOSPLIT, $0-48
	MOVQ v_base+0(FP), SI
	MOVQ v_len+8(FP), CX
	MOVQ out_base+24(FP), DI

loop:
	VMOVUPS   (SI), Y0
	VMOVMSKPS Y0, AX
	MOVB      AX, (DI)
	ADDQ      $32, SI
	INCQ      DI
	SUBQ      $8, CX
	JGT       loop
	VZEROUPPER
	RET
